package quorate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// The agent closes idle connections, also early if it has too many. Close them first, so that no request races with that.
	idleTimeout = 5 * time.Second
	// Each concurrent lease needs its own connection.
	maxIdleConnections = 64
	// The largest response, an error that lists 64 holders, is about 50 KiB.
	maxResponseBytes = 1 << 20
	// The agent responds to DELETE within a few voter timeouts, unless it must wait out time that it has promised.
	releaseTimeout = 5 * time.Second
	// How often a DELETE is sent if its connection breaks. Only the first attempt can get a stale idle connection.
	maxReleaseAttempts = 3
)

// Config configures the connection to the agent. The zero value uses the Unix socket at $QUORATE_SOCKET.
type Config struct {
	// Socket is the path of the agent's Unix socket.
	Socket string
	// Address is the agent's TCP address, as HOST:PORT. It cannot be combined with Socket.
	Address string
	// Token is the content of the agent's http.resignTokenFile. It is required if the agent is on another host.
	Token string
	// Logger receives a warning when a lock or a campaign has to wait for the agent, or when a name may stay locked.
	// The default is slog.Default().
	Logger *slog.Logger
}

// A Client acquires leases from one agent. It is safe for concurrent use.
type Client struct {
	transport *http.Transport
	host      string
	token     string
	logger    *slog.Logger
	now       func() instant
	// Whether "may stay locked" has been logged since the latest lease. A campaign would log it four times a second.
	hasWarned atomic.Bool
}

// New returns a client for the configured agent. It does not connect yet, so the agent may start later.
func New(config Config) (*Client, error) {
	network, address, host := "unix", cmp.Or(config.Socket, os.Getenv("QUORATE_SOCKET")), "localhost"
	switch {
	case config.Socket != "" && config.Address != "":
		return nil, errors.New("quorate: Config has both Socket and Address: set only one of them")
	case config.Address != "":
		parsed, err := url.Parse("http://" + config.Address)
		if err != nil || parsed.Host != config.Address || parsed.Port() == "" {
			return nil, errors.New("quorate: Config.Address must be HOST:PORT, such as localhost:9797")
		}
		network, address, host = "tcp", config.Address, config.Address
	case address == "":
		return nil, errors.New("quorate: no agent is configured: set QUORATE_SOCKET to the path of `quorate agent --socket`")
	}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: maxIdleConnections,
	}
	logger := cmp.Or(config.Logger, slog.Default())
	return &Client{transport: transport, host: host, token: strings.TrimSpace(config.Token), logger: logger, now: now}, nil
}

// call sends one request, and decodes a successful response into reply, unless that is nil.
//
// It avoids http.Client, which would follow redirects and include the lease's secret ID in its errors.
func (c *Client) call(ctx context.Context, method, path string, body, reply any, changes ...func(*http.Request)) error {
	var sent []byte
	if body != nil {
		var err error
		if sent, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+c.host+path, bytes.NewReader(sent))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	for _, change := range changes {
		change(request)
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer response.Body.Close()
	received, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if response.StatusCode/100 == 2 && (reply == nil || json.Unmarshal(received, reply) == nil) {
		return nil
	}
	agentErr := &Error{Status: response.StatusCode}
	if json.Unmarshal(received, agentErr) != nil || agentErr.Message == "" {
		agentErr.Message = "unexpected response: connect to `quorate agent`, because `quorate run` and `quorate exec` do not serve the lease API"
	}
	return agentErr
}

// release deletes a lease at the agent. Retrying is safe, because lease IDs are unique.
func (c *Client) release(id string, skipHold bool, stated cause) error {
	path, query := leasePath(id), url.Values{}
	if skipHold {
		query.Set("hold", "false")
	}
	if stated != noCause {
		query.Set("cause", string(stated))
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	for try := 1; ; try++ {
		err := c.call(ctx, http.MethodDelete, path, nil, nil)
		if !isOutcomeUnknown(err) || try == maxReleaseAttempts || ctx.Err() != nil {
			return err
		}
		c.transport.CloseIdleConnections()
	}
}

func leasePath(id string) string { return "/leases/" + url.PathEscape(id) }

// sleep waits for duration. It returns false if ctx is done first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
