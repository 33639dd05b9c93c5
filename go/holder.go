package quorate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// Holder returns the holder of a lock or the leader of an election, or nil if there is none. It queries the voters, and
// does not acquire the name. With a [Limit], it returns the holder of the lowest held slot.
//
// A crashed holder is reported until its lease expires. Use the result for display only: mutual exclusion requires
// acquiring the name.
//
// The error matches [ErrLocked] if another kind of Redis lock holds the name, and [errors.ErrUnsupported] if the
// server is not an agent.
func (c *Client) Holder(ctx context.Context, name string, options ...Option) (*Holder, error) {
	holders, err := c.Holders(ctx, name, options...)
	for _, holder := range holders {
		if holder != nil {
			return holder, nil
		}
	}
	return nil, err
}

// Holders returns the holder of each slot of a lock with a [Limit], indexed by slot. Free slots are nil. See
// [Client.Holder] for caveats and errors.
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
		return nil, fmt.Errorf("quorate: querying the holder of %q: %w", name, ctx.Err())
	case httpStatus(err) == http.StatusNotFound, err == nil && len(reply.Holders) == 0:
		return nil, fmt.Errorf("quorate: the server does not support GET /holder: check that it is a `quorate agent`: %w", errors.ErrUnsupported)
	case err != nil:
		return nil, err
	}
	return reply.Holders, nil
}
