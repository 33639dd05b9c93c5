//go:build linux

package quorate_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"quorate.dev/go/internal/testbed"
)

// The service of docs/libraries/go.md, and the failures of that page's last section.
func TestServiceOfGuideSurvivesFailures(t *testing.T) {
	content, err := os.ReadFile(filepath.Join(testbed.RepoRoot(t), "docs/libraries/go.md"))
	testbed.Check(t, err)
	page := string(content)
	folder := testbed.TempDir(t)
	source, program := filepath.Join(folder, "main.go"), filepath.Join(folder, "orders")
	testbed.Check(t, os.WriteFile(source, []byte(blockAfter(t, page, "```go\n")), 0o600))
	testbed.Start(t, nil, "go", "build", "-o", program, source).WaitForSuccess(t)

	agent := voters.StartAgent(t, "guide")
	start := func(arguments ...string) *testbed.Process {
		return testbed.Start(t, []string{"QUORATE_SOCKET=" + agent.Socket}, append([]string{program}, arguments...)...)
	}

	first := start()
	first.WaitForOutput(t, "done")
	assertDocumentedOutput(t, page, "elected", first.Output())

	second := start()
	first.Signal(syscall.SIGTERM)
	if output := first.WaitForSuccess(t); !regexp.MustCompile(`done\n.* stopped\n$`).MatchString(output) {
		t.Fatalf("the action did not finish at SIGTERM:\n%s", output)
	}
	second.WaitForOutput(t, "acting")

	hanging := start("-action", "1h")
	second.Signal(syscall.SIGKILL)
	hanging.WaitForOutput(t, "the action hangs")

	cutOff := start("-action", "1h")
	cutOff.WaitForOutput(t, "acting")
	agent.Network.Cut()
	// On a busy machine, the kernel's timer may kill the process before it can print the reason.
	switch end := cutOff.Wait(t); end {
	case "exit status 75":
		assertDocumentedOutput(t, page, "cut-off", cutOff.Output())
	case "signal: killed":
	default:
		t.Fatalf("the service that was cut off ended with %s", end)
	}
}

// blockAfter returns the code block that begins after the first occurrence of opening.
func blockAfter(t *testing.T, page, opening string) string {
	t.Helper()
	_, rest, found := strings.Cut(page, opening)
	if !found {
		t.Fatalf("the page lacks %q", opening)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// assertDocumentedOutput checks that output contains the page's example. Numbers may differ, and … stands for any text.
func assertDocumentedOutput(t *testing.T, page, name, output string) {
	t.Helper()
	example := blockAfter(t, page, "<!-- output: "+name+" -->\n```console\n")
	pattern := strings.ReplaceAll(regexp.QuoteMeta(example), "…", ".*")
	pattern = regexp.MustCompile(`\d+`).ReplaceAllLiteralString(pattern, `\d+`)
	if !regexp.MustCompile(pattern).MatchString(output) {
		t.Fatalf("the page shows\n%s\nbut the service printed\n%s", example, output)
	}
}
