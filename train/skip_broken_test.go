package train_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/train"
)

func TestARecordedJobKeepsWhatItLeftOut(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos", 8, 1)
	broken, other := filepath.Join("photos", "dark", "x.pgm"), filepath.Join("photos", "light", "p0_0.pgm")
	clean, image := trained(t, parse(t, "epochs=1")), fileOf(t, other)
	writeFile(t, broken, image[:100])
	first := trained(t, parse(t, "epochs=1", "data.skip_broken=true"))
	counted := func(res *train.Result) bool {
		return slices.ContainsFunc(res.Cautions, func(c train.Caution) bool {
			return c.Kind == cautions.LeftOutImages && c.LeftOutBy["unreadable"] == 1 && strings.Contains(c.Text, "dark/x.pgm")
		})
	}
	if first.Digest != clean.Digest || !counted(first) {
		t.Errorf("digest %s, want %s; cautions %+v", first.Digest, clean.Digest, first.Cautions)
	}
	if later := trained(t, parse(t, "epochs=1", "model.weights="+first.Dir)); !counted(later) {
		t.Errorf("a job that starts from the run has the cautions %+v", later.Cautions)
	}
	refused := func(after string) {
		t.Helper()
		if _, err := train.Run(t.Context(), recordOf(t, first), train.Options{Dir: t.TempDir()}); err == nil || !strings.Contains(err.Error(), "--data-dir") {
			t.Errorf("after %s, the job file gives %v", after, err)
		}
	}
	writeFile(t, other, nil)
	refused("another file has broken")
	writeFile(t, other, image)
	writeFile(t, broken, image)
	refused("the file was repaired")
	if again := trained(t, recordOf(t, first, "data.dir=photos")); again.TrainExamples+again.TestExamples != 17 || counted(again) {
		t.Errorf("the advised flag gives %s", again.DataJSON)
	}
	must(t, os.Remove(broken))
	if again := trained(t, recordOf(t, first)); again.Digest != first.Digest {
		t.Errorf("without the file, the digest is %s, want %s", again.Digest, first.Digest)
	}
}
