//go:build linux

package trials

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"quorate.dev/go/internal/testbed"
)

// buildAsDocumented builds the operator in a separate project, following docs/libraries/go.md. It runs the steps of
// kubebuilder's Dockerfile, each with only the files that the image has at that point. Flags in $GOFLAGS, such as
// -race, apply to the build.
func buildAsDocumented(t testbed.T) string {
	checkout, home, image := testbed.RepoRoot(t), testbed.TempDir(t), testbed.TempDir(t)
	page, err := os.ReadFile(filepath.Join(checkout, "docs/libraries/go.md"))
	testbed.Check(t, err)
	project := filepath.Join(home, "project")
	testbed.Check(t, os.Symlink(checkout, filepath.Join(home, "quorate")))
	copyFiles(t, filepath.Join(checkout, "go/examples"), project, func(path string) bool { return !strings.HasPrefix(path, "trials/") })
	run(t, project, "go mod edit -module example.com/counter -dropreplace quorate.dev/go -dropreplace quorate.dev/go/operator"+
		" -droprequire quorate.dev/go -droprequire quorate.dev/go/operator")
	run(t, project, codeBlock(t, string(page), "sh"))

	notIgnored := strings.TrimPrefix(codeBlock(t, string(page), "gitignore"), "!") + "/"
	isModuleFile := func(path string) bool { return path == "go.mod" || path == "go.sum" }
	isInContext := func(path string) bool {
		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		return isSource || isModuleFile(path) || strings.HasPrefix(path, notIgnored)
	}
	copyFiles(t, project, image, isModuleFile)
	added := strings.Fields(codeBlock(t, string(page), "dockerfile"))
	if len(added) != 3 || added[0] != "COPY" {
		t.Fatalf("the page's line for the Dockerfile is not COPY FROM TO: %q", added)
	}
	copyFiles(t, filepath.Join(project, added[1]), filepath.Join(image, added[2]), func(path string) bool {
		return isInContext(filepath.Join(added[1], path))
	})
	testbed.Check(t, os.Remove(filepath.Join(home, "quorate")))
	run(t, image, "go mod download")
	copyFiles(t, project, image, isInContext)
	run(t, image, "go build -o manager ./counter")
	return filepath.Join(image, "manager")
}

// codeBlock returns the page's first code block in the given language.
func codeBlock(t testbed.T, page, language string) string {
	_, rest, found := strings.Cut(page, "```"+language+"\n")
	if !found {
		t.Fatalf("the page has no block of %s", language)
	}
	code, _, _ := strings.Cut(rest, "\n```")
	return code
}

func copyFiles(t testbed.T, from, to string, isWanted func(path string) bool) {
	testbed.Check(t, fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !isWanted(path) {
			return err
		}
		content, err := os.ReadFile(filepath.Join(from, path))
		testbed.Check(t, err)
		testbed.Check(t, os.MkdirAll(filepath.Dir(filepath.Join(to, path)), 0o700))
		return os.WriteFile(filepath.Join(to, path), content, 0o600)
	}))
}

func run(t testbed.T, folder, script string) {
	command := exec.Command("sh", "-ec", script)
	command.Dir = folder
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, output)
	}
}
