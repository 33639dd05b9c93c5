//go:build linux

package testbed

import (
	"net"
	"sync/atomic"
	"time"
)

// Network is a group of relays that share injected faults.
type Network struct {
	isCut atomic.Bool
	delay atomic.Int64
	check atomic.Pointer[func(data string) bool]
}

// Cut silently drops all further data, and leaves the connections open.
func (n *Network) Cut() { n.isCut.Store(true) }

// Delay delays each response.
func (n *Network) Delay(delay time.Duration) { n.delay.Store(int64(delay)) }

// Intercept calls allow for each chunk of a request or response. If allow returns false, the connection breaks.
func (n *Network) Intercept(allow func(data string) bool) { n.check.Store(&allow) }

// Relay returns a loopback TCP address that forwards to the Unix socket.
func (n *Network) Relay(t T, socket string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Check(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("unix", socket)
			if err != nil {
				client.Close()
				continue
			}
			go func() {
				n.forward(client, server, new(atomic.Int64))
				// A response may still be on its way.
				_ = server.(*net.UnixConn).CloseWrite()
			}()
			go func() {
				defer client.Close()
				defer server.Close()
				n.forward(server, client, &n.delay)
			}()
		}
	}()
	return listener.Addr().String()
}

func (n *Network) forward(from, to net.Conn, delay *atomic.Int64) {
	buffer := make([]byte, 16<<10)
	for {
		count, err := from.Read(buffer)
		if err != nil {
			return
		}
		if allow := n.check.Load(); allow != nil && !(*allow)(string(buffer[:count])) {
			return
		}
		time.Sleep(time.Duration(delay.Load()))
		if !n.isCut.Load() {
			// The other direction notices a broken connection.
			_, _ = to.Write(buffer[:count])
		}
	}
}
