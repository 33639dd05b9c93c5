//go:build linux

// Package testbed starts real Redis servers, agents and other programs for tests, and ends them afterwards.
package testbed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// WaitTimeout limits every wait for an expected event. It is long, so that tests pass on a busy machine.
const WaitTimeout = 2 * time.Minute

// T is the subset of testing.T that is also available in TestMain.
type T interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Fatalf(format string, args ...any)
	Logf(format string, args ...any)
}

// Main calls setup, runs the tests, cleans up and exits. Call it from TestMain.
func Main(tests interface{ Run() int }, setup func(T)) {
	t := new(mainT)
	setup(t)
	t.exit(tests.Run())
}

type mainT struct {
	cleanups []func()
	failed   bool
}

func (t *mainT) Helper()                         {}
func (t *mainT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }
func (t *mainT) Failed() bool                    { return t.failed }
func (t *mainT) Logf(format string, args ...any) { log.Printf(format, args...) }

func (t *mainT) Fatalf(format string, args ...any) {
	t.Logf(format, args...)
	t.failed = true
	t.exit(1)
}

func (t *mainT) exit(code int) {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	os.Exit(code)
}

// Check fails the test on an error.
func Check(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// Eventually waits for a condition.
func Eventually(t T, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > WaitTimeout {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// TempDir creates a temporary directory whose path is short enough for Unix sockets.
func TempDir(t T) string {
	folder, err := os.MkdirTemp("", "quorate-go-")
	Check(t, err)
	t.Cleanup(func() { os.RemoveAll(folder) })
	return folder
}

// RepoRoot returns the nearest directory with a Cargo.lock, from the working directory upwards.
func RepoRoot(t T) string {
	folder, err := os.Getwd()
	Check(t, err)
	for ; folder != "/"; folder = filepath.Dir(folder) {
		if _, err := os.Stat(filepath.Join(folder, "Cargo.lock")); err == nil {
			return folder
		}
	}
	t.Fatalf("these tests need a checkout of Quorate")
	return ""
}

// Process is a child process that is killed when its test ends or the test binary exits.
type Process struct {
	command *exec.Cmd
	output  output
	exited  chan struct{}
	// Valid once exited is closed.
	exitedAt time.Time
}

// Start runs a command with additional environment variables. The command inherits no QUORATE_ variables.
func Start(t T, env []string, command ...string) *Process {
	t.Helper()
	p := &Process{command: exec.Command(command[0], command[1:]...), exited: make(chan struct{})}
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "QUORATE_") })
	p.command.Env = append(inherited, env...)
	p.command.Stdout, p.command.Stderr = &p.output, &p.output
	p.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	go func() {
		// Pdeathsig is sent when the thread that started the process exits.
		runtime.LockOSThread()
		defer close(p.exited)
		started <- p.command.Start()
		_ = p.command.Wait()
		p.exitedAt = time.Now()
	}()
	if err := <-started; err != nil {
		t.Fatalf("%v; `make test-go` installs and builds what these tests need", err)
	}
	t.Cleanup(func() {
		p.Signal(syscall.SIGKILL)
		<-p.exited
		if t.Failed() {
			t.Logf("%s printed:\n%s", strings.Join(command, " "), p.Output())
		}
	})
	return p
}

// Signal sends a signal, unless the process has exited.
func (p *Process) Signal(signal syscall.Signal) { _ = p.command.Process.Signal(signal) }

// Exited reports when and whether the process exited.
func (p *Process) Exited() (time.Time, bool) {
	select {
	case <-p.exited:
		return p.exitedAt, true
	default:
		return time.Time{}, false
	}
}

// Wait waits for the process to exit, and returns its status, such as "exit status 0" or "signal: killed".
func (p *Process) Wait(t T) string {
	t.Helper()
	Eventually(t, fmt.Sprint("the end of ", p.command.Args), func() bool { _, ok := p.Exited(); return ok })
	return p.command.ProcessState.String()
}

// WaitForSuccess waits for the process, which must exit with 0, and returns its output.
func (p *Process) WaitForSuccess(t T) string {
	t.Helper()
	if end := p.Wait(t); end != "exit status 0" {
		t.Fatalf("%v: %s", p.command.Args, end)
	}
	return p.Output()
}

// WaitForOutput waits until the process has written the text.
func (p *Process) WaitForOutput(t T, text string) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%q from %v", text, p.command.Args), func() bool {
		_, hasExited := p.Exited()
		found := strings.Contains(p.Output(), text)
		if hasExited && !found {
			t.Fatalf("%v has exited without writing %q", p.command.Args, text)
		}
		return found
	})
}

// Output returns the combined stdout and stderr so far.
func (p *Process) Output() string {
	p.output.Lock()
	defer p.output.Unlock()
	return p.output.text.String()
}

// Records decodes the lines of the output that are JSON.
func Records[R any](p *Process) []R {
	var records []R
	for line := range strings.Lines(p.Output()) {
		var record R
		if json.Unmarshal([]byte(line), &record) == nil {
			records = append(records, record)
		}
	}
	return records
}

type output struct {
	sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(data []byte) (int, error) {
	o.Lock()
	defer o.Unlock()
	return o.text.Write(data)
}
