package commands

import (
	"bytes"
	"encoding/json"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

// TestPlotSeveralRuns: each has its row and its curve.
func TestPlotSeveralRuns(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	flags, dir := tiny(t), t.TempDir()
	trained(t, append(flags, "--out", filepath.Join(dir, "a"))...)
	trained(t, append(flags, "--seed", "2", "--out", filepath.Join(dir, "b"))...)
	file := filepath.Join(dir, "curves.png")
	out := command(t, "job", "plot", filepath.Join(dir, "a"), filepath.Join(dir, "b"), "-o", file)
	if !strings.Contains(out, "a    10     ") || !strings.Contains(out, "b    10     ") {
		t.Errorf("stdout %q", out)
	}
	if _, err := png.Decode(bytes.NewReader(contentOf(t, file))); err != nil {
		t.Error(err)
	}
}

// TestPlotOfAClustersJob: the curves come from the cluster's ledger.
func TestPlotOfAClustersJob(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	dir := t.TempDir()
	if err := writeIDX(filepath.Join(dir, "mnist"), 70, 30); err != nil {
		t.Fatal(err)
	}
	file, curves := filepath.Join(dir, "job.yaml"), filepath.Join(dir, "curves.svg")
	if err := os.WriteFile(file, []byte("model: lenet-relu\ndata: {name: mnist, dir: "+filepath.Join(dir, "mnist")+"}\nbatch: 16\nepochs: 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	var submitted struct{ Job string }
	if err := json.Unmarshal([]byte(command(t, "job", "submit", file, "--addr", address, "--watch", "-o", "json")), &submitted); err != nil {
		t.Fatal(err)
	}
	out := command(t, "job", "plot", submitted.Job, "--addr", address, "-o", curves)
	if !strings.Contains(out, submitted.Job+"  10     ") || !bytes.Contains(contentOf(t, curves), []byte("<svg")) {
		t.Errorf("stdout %q", out)
	}
}
