package commands

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
)

// noiseJob writes six of CIFAR's files with 20 records each, and a job with a tiny network.
// It returns the flags that train it, and the set's folder.
func noiseJob(t *testing.T) (args []string, set string) {
	t.Helper()
	const records, record = 20, 1 + 3*32*32
	set, file := t.TempDir(), filepath.Join(t.TempDir(), "job.yaml")
	for k, name := range strings.Fields("data_batch_1 data_batch_2 data_batch_3 data_batch_4 data_batch_5 test_batch") {
		b := make([]byte, records*record)
		_, err := rand.NewChaCha8([32]byte{byte(k)}).Read(b)
		for i := range records {
			b[i*record] %= 10
		}
		must(t, err)
		must(t, os.WriteFile(filepath.Join(set, name+".bin"), b, 0o644))
	}
	const text = "name: noise\nepochs: 1\nbatch: 128\ndata: {dir: %q}\nmodel: {layers: [{type: avgpool, kernel: 8}, {type: flatten}, {type: linear, out: 10}]}\n"
	must(t, os.WriteFile(file, fmt.Appendf(nil, text, set), 0o644))
	return []string{"train", "--job", file, "--threads", "1", "-o", "json"}, set
}

// A damaged shard is made again from the set's files. Without them the run says what to do.
func TestDamagedShardOfARun(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	args, set := noiseJob(t)
	args = append(args, "--epochs", "35")
	whole, _ := trained(t, append(args, "--out", filepath.Join(t.TempDir(), "whole"))...)
	dir := filepath.Join(t.TempDir(), "run")
	_ = broken(t, "noise", "job ", append(args, "--out", dir)...) // it checks the error
	shards, err := os.ReadDir(filepath.Join(dir, rundir.Data, "shards"))
	must(t, err)
	path := filepath.Join(dir, rundir.Data, "shards", shards[0].Name())
	b := contentOf(t, path)
	b[100] ^= 1
	must(t, os.WriteFile(path, b, 0o644))

	must(t, os.Rename(set, set+"-away"))
	err = run(t.Context(), []string{"train", "--resume", dir}, &bytes.Buffer{}, &bytes.Buffer{})
	if err == nil || !strings.Contains(err.Error(), "is damaged or missing: put the set's own files back") {
		t.Errorf("without the set's files: %v", err)
	}
	must(t, os.Rename(set+"-away", set))
	if resumed, _ := trained(t, "train", "--resume", dir, "-o", "json"); resumed.Digest != whole.Digest {
		t.Errorf("digest %s, want %s", resumed.Digest, whole.Digest)
	}
}
