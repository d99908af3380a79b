//go:build unix

package commands

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/skip"
)

// The accounts of the test need no entry in /etc/passwd. Each has a group of its own.
const (
	dataOwner, colleague, stranger = 61001, 61002, 61003
	clinicGroup                    = 61100 // of the owner and the colleague
)

// shellAs runs a script as an account, in a folder that has the program in bin.
func shellAs(t *testing.T, uid uint32, dir, script string) string {
	t.Helper()
	account := &syscall.Credential{Uid: uid, Gid: uid}
	if uid != stranger {
		account.Groups = []uint32{clinicGroup}
	}
	sh := exec.Command("sh", "-ec", script)
	sh.Dir, sh.SysProcAttr = dir, &syscall.SysProcAttr{Credential: account}
	sh.Env = []string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "HOME=" + filepath.Join(dir, fmt.Sprint("home", uid)), "TMPDIR=" + dir, "GOMAXPROCS=1"}
	var problems strings.Builder
	sh.Stderr = &problems
	out, err := sh.Output()
	if err != nil {
		t.Fatalf("user %d: %v:\n%s", uid, err, &problems)
	}
	return string(out)
}

// clinic returns a folder that everybody can write, with the set "clinic" of the given permissions.
func clinic(t *testing.T, permissions string) string {
	t.Helper()
	dir := t.TempDir()
	table := "file,patient_id,label\n"
	for i := range 48 {
		name := fmt.Sprintf("scan-of-PAT%03d-%d.png", i/2, i%2)
		glowing(t, filepath.Join(dir, "clinic", name), 1<<(i/2%2), 8, uint64(i))
		table += fmt.Sprintf("%s,PAT%03d,%s\n", name, i/2, []string{"benign", "malignant"}[i/2%2])
	}
	const job = "model:\n  layers: [{type: conv, out: 2, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 2}]\nepochs: 1\n"
	for name, content := range map[string]string{"clinic/labels.csv": table, "job.yaml": job, "sweep.yaml": job + "sweep:\n  method: grid\n  parameters:\n    optimizer.lr: [0.01, 0.02]\n"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	script := fmt.Sprintf(`cd "$0"; mkdir bin; cp "$(command -v coordinator)" bin; chmod -R a+rX bin *.yaml; chmod 755 ..; chmod 777 .
chown -R %d:%d clinic; chmod -R %s clinic`, dataOwner, clinicGroup, permissions)
	if out, err := exec.Command("sh", "-ec", script, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// everyOutput writes each kind of output that reveals the data, and two exports that do not.
const everyOutput = `
train() { coordinator train --threads 1 --no-progress "$@"; }
mkdir made-before
train --job job.yaml --data clinic --out run
train --job job.yaml --data clinic --folds 2 --out made-before
train --job job.yaml --data clinic
train --sweep sweep.yaml --data clinic --out sweep
train --resume run --epochs 2 --out continued
coordinator data import clinic -o imported
train --job job.yaml --data imported --out from-import
coordinator data sample clinic -o sample.png
coordinator job report run -o report.html
coordinator model eval run --split all --mistakes-picture mistakes.png
coordinator model eval run/model.safetensors --split all --mistakes-picture mistakes-of-file.png
coordinator model predict run clinic -o answers.csv --sort-into sorted
coordinator model embed run clinic -o features.npy
coordinator model explain run clinic/scan-of-PAT000-0.png -o map.png
coordinator model features run clinic/scan-of-PAT000-0.png --layer 0 -o maps.png
coordinator model export run -o model.onnx
coordinator model calibrate made-before -o model.safetensors
`

// readableFiles lists the files that the account can open, other than those of the test itself.
const readableFiles = `find . -path ./bin -prune -o -path ./clinic -prune -o -type f -print 2>/dev/null | sort | while read -r file; do
	if head -c 1 "$file" >/dev/null 2>&1; then echo "$file"; fi
done`

func TestOutputsAreNoMoreReadableThanTheirData(t *testing.T) {
	skip.Long(t)
	if os.Getuid() != 0 {
		t.Skip("only root can start processes of other accounts")
	}
	const harmless = "./job.yaml\n./model.onnx\n./model.safetensors\n./sweep.yaml\n"
	wantHarmless := func(t *testing.T, uid uint32, dir string) {
		t.Helper()
		if got := shellAs(t, uid, dir, readableFiles); got != harmless {
			t.Errorf("user %d can read\n%s", uid, got)
		}
		if got := shellAs(t, uid, dir, "grep -l PAT0 model.* || true; find . -path ./clinic -prune -o -name '*PAT0*' -print 2>/dev/null || true"); got != "" {
			t.Errorf("user %d finds the IDs of patients in\n%s", uid, got)
		}
	}
	const opensRuns = `for run in run made-before sweep continued from-import; do
	coordinator job status $run; coordinator model eval $run --split all; cat $run/report.html $run/images.csv >/dev/null
done
coordinator job verify run; coordinator job logs run; coordinator model predict made-before sorted
coordinator train --threads 1 --data imported --weights run --epochs 1 --out update
cat sample.png report.html answers.csv features.npy features.files.csv >/dev/null`

	t.Run("private", func(t *testing.T) {
		dir := clinic(t, "u=rwX,go=")
		shellAs(t, dataOwner, dir, "umask 022"+everyOutput)
		wantHarmless(t, stranger, dir)
		wantHarmless(t, colleague, dir)
		// Public data does not open a run that knows the images of a private one.
		shellAs(t, dataOwner, dir, "umask 022; cp -R clinic open; chmod -R a+rX open; coordinator train --threads 1 --data open --weights run --epochs 1 --out update")
		shellAs(t, stranger, dir, "ls open; ! ls update")
	})
	t.Run("group", func(t *testing.T) {
		dir := clinic(t, "u=rwX,g=rX,o=")
		shellAs(t, dataOwner, dir, "umask 022"+everyOutput)
		wantHarmless(t, stranger, dir)
		shellAs(t, colleague, dir, opensRuns)
	})
	t.Run("public", func(t *testing.T) {
		dir := clinic(t, "u=rwX,go=rX")
		shellAs(t, dataOwner, dir, "umask 022"+everyOutput)
		shellAs(t, stranger, dir, opensRuns)
	})
}
