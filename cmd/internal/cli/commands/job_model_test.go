package commands

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/client"
	"convoy/internal/test/skip"
)

func TestDownloadsReplaceNothingThatWasTrained(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	t.Setenv("CONVOY_ADDR", address)
	t.Chdir(t.TempDir())
	const file = "model:\n  layers: [{type: flatten}, {type: linear, out: 10}]\ndata: {dir: set, validation: 0.25}\nbatch: 16\nepochs: 1\n"
	if err := writeIDX("set", 40, 10); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("job.yaml", []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	command(t, "job", "submit", "job.yaml", "--watch", "--set", "name=first")
	command(t, "job", "submit", "job.yaml", "--watch", "--set", "name=second", "--set", "seed=2")
	command(t, "train", "--job", "job.yaml", "--threads", "1", "--out", "run")
	refused := func(kept, why string, args ...string) {
		t.Helper()
		before := contentOf(t, kept)
		if code, _, stderr := ran(t, args...); code != 2 || !strings.Contains(stderr, why) || !bytes.Equal(before, contentOf(t, kept)) {
			t.Errorf("%s: exit code %d, want 2, %q and the same file\n%s", args, code, why, stderr)
		}
	}

	command(t, "job", "model", "first")
	command(t, "job", "model", "first")
	first := contentOf(t, "model.safetensors")
	refused("model.safetensors", "not an earlier checkpoint of this job", "job", "model", "second")
	refused("model.safetensors", "not an earlier checkpoint of this job", "job", "model", "second", "--out", "model.safetensors")
	refused("model.safetensors", "not a checkpoint that this job would write again", "job", "submit", "job.yaml", "--set", "seed=3", "--out", "model.safetensors")
	cl, err := client.Dial(address, client.Options{})
	must(t, err)
	if _, err := cl.Model(t.Context(), "second", "model.safetensors"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Client.Model of another job: %v", err)
	}
	_, err = cl.Model(t.Context(), "first", "model.safetensors")
	must(t, errors.Join(err, cl.Close()))
	command(t, "job", "submit", "job.yaml", "--set", "name=again", "--out", "model.safetensors")
	command(t, "job", "model", "second", "--out", "model.safetensors", "--overwrite")
	if bytes.Equal(first, contentOf(t, "model.safetensors")) {
		t.Error("--overwrite did not replace the checkpoint")
	}
	command(t, "job", "model", "first", "--overwrite")
	if !bytes.Equal(first, contentOf(t, "model.safetensors")) {
		t.Error("--overwrite did not replace the checkpoint")
	}
	refused("job.yaml", "--overwrite", "job", "model", "first", "--out", "job.yaml")

	command(t, "cluster", "backup", "nightly.tar")
	command(t, "cluster", "backup", "nightly.tar")
	other, _ := served(t)
	refused("nightly.tar", "backup of another cluster", "cluster", "backup", "nightly.tar", "--addr", other)
	refused("model.safetensors", "--overwrite", "cluster", "backup", "model.safetensors")
	command(t, "cluster", "restore", "nightly.tar", "--store", "restored")
	refused(filepath.Join("restored", "restored"), "coordinator's data", "cluster", "backup", filepath.Join("restored", "restored"), "--overwrite")

	t.Chdir("run")
	refused("model.safetensors", "belongs to the run", "job", "model", "second", "--overwrite")
	refused("best.safetensors", "belongs to the run", "job", "model", "second", "--best")
}
