package commands

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"convoy/internal/runs"
	"convoy/internal/test/skip"
)

// TestAdviceOnClusters: a cluster's job that learned nothing is shown with advice, and
// learns when that is followed.
func TestAdviceOnClusters(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	dir := t.TempDir()
	if err := writeIDX(filepath.Join(dir, "bars"), 800, 200); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "job.yaml")
	content := "model: lenet\ndata: {name: bars, dir: " + strconv.Quote(filepath.Join(dir, "bars")) + "}\nbatch: 16\noptimizer: {lr: 1e-5}\n"
	if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	submit := []string{"job", "submit", file, "--addr", address, "--watch", "-o", "json"}
	first := decode[runs.StatusJSON](t, command(t, submit...))
	_, sets, found := strings.Cut(strings.TrimSuffix(first.Advice, "`"), "job submit JOB.yaml ")
	if !found {
		t.Fatalf("accuracy %v, advice %q", *first.TestAccuracy, first.Advice)
	}
	if status := command(t, "job", "status", first.Job, "--addr", address); !strings.Contains(status, first.Advice) {
		t.Errorf("job status prints\n%s", status)
	}
	better := decode[runs.StatusJSON](t, command(t, append(submit, strings.Fields(sets)...)...))
	if *better.TestAccuracy < 0.5 || better.Advice != "" {
		t.Errorf("after %s: accuracy %v, advice %q", sets, *better.TestAccuracy, better.Advice)
	}
}
