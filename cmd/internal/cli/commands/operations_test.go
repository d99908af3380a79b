package commands

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/test/clustertest"
)

func TestOperations(t *testing.T) {
	t.Parallel()
	c, dir := clustertest.Start(t, clustertest.Config{Replicas: 2}), t.TempDir()
	c.Submit(clustertest.Job(1, 1), clustertest.Small())
	file, addr := filepath.Join(dir, "convoy.tar"), c.Members[0].Address
	written := decode[clustercmd.BackupJSON](t, command(t, "cluster", "backup", file, "--addr", addr, "-o", "json"))
	if checked := decode[clustercmd.BackupJSON](t, command(t, "cluster", "restore", file, "--check", "-o", "json")); checked != written || written.Unfinished != 1 || written.Sets != 1 {
		t.Errorf("written %+v, checked %+v", written, checked)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the file is %v, %v", info, err)
	}
	own := []string{"doctor", "--store", dir, "--listen", addr, "--nats", c.NATS.ClientURL(), "--min-free", "1MB", "--id"}
	for _, test := range []struct {
		code int
		want string
		args []string
	}{
		{2, "not a regular file", []string{"cluster", "backup", dir, "--addr", addr}},
		{2, "either --store", []string{"cluster", "restore", file}},
		{2, "not a backup", []string{"cluster", "restore", "commands.go", "--check"}},
		{2, "--role", []string{"doctor", "--role", "cook"}},
		{0, "the job needs about", []string{"doctor", "--addr", addr, "--job", "../../../../examples/lenet.yaml"}},
		{0, "Raft of r2", append(own, "r1")},
		{1, `"problem_count": 1`, append(own, "other", "-o", "json")},
	} {
		if code, stdout, stderr := ran(t, test.args...); code != test.code || !strings.Contains(stdout+stderr, test.want) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", test.args, code, test.code, test.want, stdout, stderr)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("the folder has %v, %v", left, err)
	}
}
