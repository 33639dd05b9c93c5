//go:build linux

package testbed

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// Voters are three Redis servers.
type Voters struct {
	program string
	sockets []string
}

// StartVoters starts three servers from $QUORATE_TEST_REDIS_70 or redis-server. Their agents run $QUORATE, or else the
// checkout's target/debug/quorate.
func StartVoters(t T) *Voters {
	v := &Voters{program: cmp.Or(os.Getenv("QUORATE"), filepath.Join(RepoRoot(t), "target/debug/quorate"))}
	for range 3 {
		folder := TempDir(t)
		socket := filepath.Join(folder, "redis.sock")
		Start(t, nil, cmp.Or(os.Getenv("QUORATE_TEST_REDIS_70"), "redis-server"),
			"--port", "0", "--unixsocket", socket, "--dir", folder, "--save", "", "--repl-backlog-ttl", "0")
		Eventually(t, "a Redis server", func() bool {
			connection, err := net.Dial("unix", socket)
			return err == nil && connection.Close() == nil
		})
		v.sockets = append(v.sockets, socket)
	}
	return v
}

// ExpireLease ends the lease key of a name at each voter, and leaves the holder's record unreleased.
func (v *Voters) ExpireLease(t T, name string) {
	for _, socket := range v.sockets {
		connection, err := net.Dial("unix", socket)
		Check(t, err)
		_, err = fmt.Fprintf(connection, "PEXPIRE quorate:{%s}:lease 0\r\nQUIT\r\n", name)
		Check(t, err)
		_, err = io.ReadAll(connection)
		Check(t, errors.Join(err, connection.Close()))
	}
}

// WithLastRelease returns the same voters with the quorate binary of the last release. It skips the test in a checkout
// without history.
func (v *Voters) WithLastRelease(t *testing.T) *Voters {
	script := Start(t, nil, filepath.Join(RepoRoot(t), "scripts/released.sh"))
	if script.Wait(t) == "exit status 3" {
		t.Skip(script.Output())
	}
	lines := strings.Split(strings.TrimSpace(script.WaitForSuccess(t)), "\n")
	return &Voters{program: lines[len(lines)-1], sockets: v.sockets}
}

// command returns a quorate command line with its own configuration file, which reaches the voters through network.
func (v *Voters) command(t T, network *Network, arguments []string) []string {
	config := "voters:\n"
	for i, socket := range v.sockets {
		config += fmt.Sprintf("  - {name: voter-%d, url: \"redis://%s\"}\n", i, network.Relay(t, socket))
	}
	file := filepath.Join(TempDir(t), "quorate.yaml")
	Check(t, os.WriteFile(file, []byte(config), 0o600))
	return slices.Concat([]string{v.program}, arguments, []string{"--config", file})
}

// Quorate starts a quorate subcommand, such as pause.
func (v *Voters) Quorate(t T, arguments ...string) *Process {
	t.Helper()
	return Start(t, nil, v.command(t, new(Network), arguments)...)
}

// FirstCause waits until the first leadership of an election has ended, and returns the kind of its cause.
func (v *Voters) FirstCause(t T, election string) string {
	t.Helper()
	var history []struct{ Cause struct{ Kind string } }
	Eventually(t, "the end of a leadership in the history", func() bool {
		command := v.Quorate(t, "history", "--election", election, "--output", "json", "--log-level", "error")
		// On a busy machine, the voters may not respond in time.
		if command.Wait(t) != "exit status 0" {
			return false
		}
		Check(t, json.Unmarshal([]byte(command.Output()), &history))
		return len(history) > 0 && history[0].Cause.Kind != ""
	})
	return history[0].Cause.Kind
}

// Agent is a `quorate agent`.
type Agent struct {
	*Process
	// Network connects the agent to the voters.
	Network  Network
	Identity string
	Socket   string
	Address  string

	env, command []string
}

// StartAgent starts an agent, and waits until it listens.
func (v *Voters) StartAgent(t T, identity string, env ...string) *Agent {
	t.Helper()
	a := &Agent{Identity: identity, Socket: filepath.Join(TempDir(t), "agent.sock"), env: env}
	a.command = v.command(t, &a.Network, []string{"agent", "--identity", identity, "--socket", a.Socket, "--listen", "127.0.0.1:0"})
	a.Restart(t)
	return a
}

// RestartWith stops the agent, and starts another process with more flags.
func (a *Agent) RestartWith(t T, flags ...string) {
	t.Helper()
	a.Signal(syscall.SIGTERM)
	a.Wait(t)
	a.command = append(a.command, flags...)
	a.Restart(t)
}

var listening = regexp.MustCompile(`listening.*?(127\.0\.0\.1:\d+)\D`)

// Restart starts another process on the same socket.
func (a *Agent) Restart(t T) {
	t.Helper()
	a.Process = Start(t, a.env, a.command...)
	a.WaitForOutput(t, "listening")
	Eventually(t, "the agent's address", func() bool { return listening.MatchString(a.Output()) })
	a.Address = listening.FindStringSubmatch(a.Output())[1]
}

// Metric returns the value of a series, or "" if the series is missing.
func (a *Agent) Metric(t T, series string) string {
	response, err := http.Get("http://" + a.Address + "/metrics")
	Check(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	Check(t, err)
	_, rest, _ := strings.Cut(string(text), "\n"+series+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// WaitForLockRequest waits until a client waits for a lock at this agent.
func (a *Agent) WaitForLockRequest(t T) {
	t.Helper()
	Eventually(t, "a waiter at "+a.Identity, func() bool { return a.Metric(t, `quorate_leases_waiting{kind="lock"}`) == "1" })
}

// WaitForCampaign waits until a client campaigns through this agent.
func (a *Agent) WaitForCampaign(t T) {
	t.Helper()
	Eventually(t, "a campaign at "+a.Identity, func() bool { return a.Metric(t, `quorate_leases_waiting{kind="campaign"}`) == "1" })
}
