package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

const outsideProgram = `package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"convoy/job"
	"convoy/train"
)

func main() {
	file, err := job.Parse([]byte("{model: lenet-relu, data: mnist, batch: 16, epochs: 2}"), "job", "data.dir="+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	result, err := train.Run(context.Background(), file, train.Options{Workers: 2})
	if err != nil {
		log.Fatal(err)
	}
	var last train.Epoch = result.History[1]
	fmt.Print(result.Digest, " ", last.Epoch)
}
`

// A module outside the checkout trains through package train and gets the command's digest.
func TestTrainFromAnotherModule(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	top, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	module := t.TempDir()
	// Without a network, our go.mod and go.sum replace `go mod tidy`, which also wants the
	// modules that the tests of dependencies import.
	for name, content := range map[string][]byte{
		"main.go": []byte(outsideProgram), "go.mod": contentOf(t, filepath.Join(top, "go.mod")), "go.sum": contentOf(t, filepath.Join(top, "go.sum")),
	} {
		if err := os.WriteFile(filepath.Join(module, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	goTool := func(args ...string) string {
		t.Helper()
		var stderr strings.Builder
		c := exec.CommandContext(t.Context(), "go", args...)
		c.Dir, c.Env, c.Stderr = module, append(os.Environ(), "GOPROXY=off", "GOWORK=off"), &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, &stderr)
		}
		return string(out)
	}
	goTool("mod", "edit", "-module", "outside", "-require", "convoy@v0.0.0", "-replace", "convoy="+top)
	flags := small(t)
	want, _ := trained(t, append(flags, "--out", filepath.Join(t.TempDir(), "run"))...)
	if got := goTool("run", ".", flags[slices.Index(flags, "--data-dir")+1]); got != want.Digest+" 2" {
		t.Errorf("the program printed %q, the command has digest %s after 2 epochs", got, want.Digest)
	}
}
