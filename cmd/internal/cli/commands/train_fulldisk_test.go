package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
)

// TestFullDisk: whatever a run writes when its disk is full, it ends with one sentence,
// whose command finishes the run once there is room.
func TestFullDisk(t *testing.T) {
	skip.Long(t)
	flags := tiny(t)
	want, _ := trained(t, append(flags, "--out", filepath.Join(t.TempDir(), "whole"))...)
	for _, what := range []string{"checkpoints", "shards", "raft", "ledger"} {
		t.Run(what, func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "run")
			restore := failpoint.FailDisk(func(do failpoint.Operation, path string) error {
				if do == failpoint.Write && strings.Contains(path, what) {
					return &os.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}
				}
				return nil
			})
			defer restore()
			var stdout, stderr bytes.Buffer
			err := run(t.Context(), append(flags, "--out", out), &stdout, &stderr)
			restore()
			if err == nil || !strings.HasPrefix(err.Error(), "the disk of "+out+" is full: free some space, ") || strings.Contains(err.Error(), "\n") {
				t.Fatalf("ended with %v", err)
			}
			command := []string{"train", "--resume", out}
			if !strings.HasSuffix(err.Error(), "`coordinator "+strings.Join(command, " ")+"`") {
				if err := os.RemoveAll(out); err != nil { // as it says
					t.Fatal(err)
				}
				command = append(flags, "--out", out)
			}
			if got, _ := trained(t, append(command, "-o", "json")...); got.Digest != want.Digest {
				t.Errorf("digest %s, want %s", got.Digest, want.Digest)
			}
		})
	}
}
