package stories

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/backup"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/ps/control"
	"convoy/test/clustertest"
)

func TestRefusals(t *testing.T) {
	skip.Under(t, skip.Race, "one goroutine reads the files")
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1})
	c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Small()))
	good, err := backUp(c)
	c.Must(err, "back up")
	t.Run("folders", func(t *testing.T) { refuseFolders(t, c, good) })
	for want, files := range badFiles(c, good) {
		for i, file := range files {
			parent := t.TempDir()
			_, checked := coordinator.CheckBackup(t.Context(), bytes.NewReader(file))
			_, restored := coordinator.RestoreBackup(t.Context(), bytes.NewReader(file), filepath.Join(parent, "data"), true)
			for _, err := range []error{checked, restored} {
				if !errors.As(err, new(backup.UnusableBackupError)) || !strings.Contains(err.Error(), want) {
					t.Errorf("%s %d: error %v", want, i, err)
				}
			}
			if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
				t.Errorf("%s %d leaves %v, %v", want, i, left, err)
			}
		}
	}
}

// badFiles returns files by a part of their error.
func badFiles(c *clustertest.Cluster, good []byte) map[string][][]byte {
	const block = 512
	head, rest := good[:2*block], good[2*block:]
	with := func(h tar.Header) []byte {
		var entry bytes.Buffer
		c.Must(tar.NewWriter(&entry).WriteHeader(&h), "write a header")
		return slices.Concat(head, entry.Bytes(), rest)
	}
	flipped := func(entry string) []byte {
		file := bytes.Clone(good)
		file[(bytes.Index(good, []byte(entry))/block+1)*block+25] ^= 1
		return file
	}
	only := func(format int, state *api.Control) []byte {
		var file bytes.Buffer
		c.Must(backup.NewWriter(&file, backup.Head{FormatVersion: format}).Finish(state), "write a backup")
		return file.Bytes()
	}
	job := func(id string, committed uint64, saved *api.CheckpointRecord) []byte {
		return only(backup.LatestFormatVersion, &api.Control{Jobs: []*api.JobRecord{{Submit: &api.JobSubmit{Job: id}, Committed: committed, Checkpoint: saved}}})
	}
	return map[string][][]byte{
		"not a backup":  {nil, []byte("name: lenet\n"), rest},
		"cut off":       {head, good[:block+9], good[:len(good)/2], good[:len(good)-1]},
		"newer release": {only(backup.LatestFormatVersion+1, nil), only(backup.LatestFormatVersion, &api.Control{Version: control.MaxLogVersion + 1})},
		"does not belong": {
			with(tar.Header{Name: "../outside"}), with(tar.Header{Name: filepath.Join(c.Dir, "outside")}), with(tar.Header{Name: "jobs/../events.log"}),
			with(tar.Header{Name: "jobs/a/events.log", Typeflag: tar.TypeSymlink, Linkname: "../../../outside"}),
		},
		"damaged": {
			flipped(".json"), flipped(".safetensors"), flipped("/rows-"), flipped("/events"), flipped("/shards/"), flipped("/manifests/"),
			flipped("state\x00"), flipped("SHA256SUMS"), slices.Concat(good, good),
			job("../jobs/a", 0, nil), job("a", 1, nil), job("a", 0, &api.CheckpointRecord{Step: 1}),
		},
	}
}

func refuseFolders(t *testing.T, c *clustertest.Cluster, good []byte) {
	foreign, crashed := t.TempDir(), t.TempDir()
	c.Must(errors.Join(os.MkdirAll(rundir.Job(foreign, "a"), 0o700), os.MkdirAll(rundir.Job(crashed, "a"), 0o700),
		os.WriteFile(filepath.Join(crashed, rundir.Restoring), nil, 0o600)), "fill the folders")
	for dir, want := range map[string]string{filepath.Join(c.Dir, "r1"): "a running process", foreign: "not empty"} {
		if _, err := coordinator.RestoreBackup(t.Context(), bytes.NewReader(good), dir, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
		if _, err := rundir.OnlyJob(dir); err != nil {
			t.Error(err)
		}
	}
	if _, err := coordinator.Open(coordinator.Config{Dir: crashed, Listen: "127.0.0.1:0", Embedded: &embedded.Options{}}); err == nil || !strings.Contains(err.Error(), "did not finish") {
		t.Errorf("a start after half a restore: %v", err)
	}
	if _, err := coordinator.RestoreBackup(t.Context(), bytes.NewReader(good), crashed, true); err != nil {
		t.Errorf("a second restore: %v", err)
	}
}
