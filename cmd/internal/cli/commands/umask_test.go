//go:build unix

package commands

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"convoy/internal/test/skip"
)

func TestOutputsObeyTheUmask(t *testing.T) {
	skip.Long(t)
	inTree(t)
	must(t, exec.Command("chmod", "-R", "a+rX", "set").Run()) // outputs are no more readable than their data
	for _, umask := range []fs.FileMode{0o077, 0o002} {
		dir := fmt.Sprintf("umask-%03o", uint32(umask))
		script := fmt.Sprintf(`umask %03o
coordinator train --job job.yaml --data set --out "$0/run" %s
coordinator model predict run set -o "$0/a.csv"
coordinator model export run -o "$0/a.onnx"
coordinator keys init "$0/keys"`, uint32(umask), quickly)
		if out, err := exec.Command("sh", "-ec", script, dir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for name, mode := range map[string]fs.FileMode{
			"run": 0o777, "run/model.safetensors": 0o666, "run/result.json": 0o666, "a.csv": 0o666, "a.onnx": 0o666, "keys/authority.pem": 0o600,
		} {
			info, err := fs.Stat(os.DirFS(dir), name)
			if must(t, err); info.Mode().Perm() != mode&^umask {
				t.Errorf("%s has mode %v, want %v", name, info.Mode(), mode&^umask)
			}
		}
	}
}
