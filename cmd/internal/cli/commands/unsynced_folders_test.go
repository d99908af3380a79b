package commands

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/cmd/internal/doctor"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/runs"
	"convoy/internal/system/disk"
	"convoy/internal/system/platform"
)

func TestShareThatCannotSyncFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, writeIDX("set", 32, 10))
	must(t, os.WriteFile("job.yaml", []byte(kindsJob), 0o644))
	must(t, os.WriteFile("sweep.yaml", []byte(kindsSweep), 0o644))
	defer platform.FailFolderSyncs(func(string) error { return syscall.EINVAL })()

	const meaning = "the newest files may be missing after a power cut"
	for _, line := range []string{
		"train --job job.yaml --threads 1 --out run",
		"train --resume run --epochs 3 --threads 1 --out further -o json",
		"train --sweep sweep.yaml --workers 1 --threads 1 --out sweep -o json",
		"data import set -o imported -o json",
	} {
		code, stdout, stderr := ran(t, strings.Fields(line)...)
		isJSON := strings.HasSuffix(line, "json")
		if code != 0 || strings.Count(stderr, meaning) != 1 || strings.Contains(stdout, meaning) != isJSON {
			t.Errorf("%s: exit code %d, want 0 and one caution:\n%s\n%s", line, code, stderr, stdout)
		}
	}
	var stored runs.Result
	must(t, platform.ReadJSON("further/result.json", &stored))
	if slices.ContainsFunc(stored.Cautions, func(c cautions.Caution) bool { return c.Kind == disk.NoFolderSync }) {
		t.Error("the caution would follow the run to another disk")
	}
	wantFinding(t, doctor.Problem, "lose committed jobs", doctor.Disk(".", 1)...)
	wantFinding(t, doctor.Problem, "cannot flush files", doctor.DiskWith(".", 1, func(*os.File) error { return syscall.EINVAL })...)
}
