package quorate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// Holder asks the voters who holds a lock or leads an election, and does not take it. Nil means nobody. With a [Limit]
// it is the holder of the lowest slot that is held.
//
// A holder that has crashed counts until its lease has expired. Use the result to show it: only taking the name
// excludes others. The error matches [ErrLocked] if another kind of Redis lock has the name, and
// [errors.ErrUnsupported] if the agent is too old to tell.
func (c *Client) Holder(ctx context.Context, name string, options ...Option) (*Holder, error) {
	holders, err := c.Holders(ctx, name, options...)
	for _, holder := range holders {
		if holder != nil {
			return holder, nil
		}
	}
	return nil, err
}

// Holders is the [Client.Holder] of each slot of a lock with a [Limit].
func (c *Client) Holders(ctx context.Context, name string, options ...Option) ([]*Holder, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	query := url.Values{"name": {name}}
	if limit := newRequest(name, options).Limit; limit != nil {
		query.Set("limit", strconv.Itoa(*limit))
	}
	var reply struct {
		Holders []*Holder `json:"holders"`
	}
	err := c.call(ctx, http.MethodGet, "/holder?"+query.Encode(), nil, &reply)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("quorate: asking who holds %q: %w", name, ctx.Err())
	case status(err) == http.StatusNotFound, err == nil && len(reply.Holders) == 0:
		return nil, fmt.Errorf("quorate: this is not a `quorate agent` that has GET /holder: upgrade the agent: %w", errors.ErrUnsupported)
	case err != nil:
		return nil, err
	}
	return reply.Holders, nil
}
