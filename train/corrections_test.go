package train_test

import (
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/job"
	"convoy/train"
)

func recordOf(t *testing.T, res *train.Result, overrides ...string) job.File {
	t.Helper()
	f, err := prepare.ReadJobFile(filepath.Join(res.Dir, rundir.JobFile), overrides)
	must(t, err)
	return f
}

func TestARecordedJobKeepsItsCorrections(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos", 8, 1)
	table := filepath.Join("photos", corrections.FileName)
	plain := trained(t, parse(t, "epochs=1"))
	writeFile(t, table, []byte("file,label,exclude\ndark/p0_0.pgm,light\ndark/p0_1.pgm,,yes\n"))
	first := trained(t, parse(t, "epochs=1"))
	writeFile(t, table, []byte("file,label\nlight/p0_0.pgm,dark\n"))
	second := trained(t, parse(t, "epochs=1"))
	if first.Digest == plain.Digest || second.Digest == first.Digest || first.TrainExamples+first.TestExamples != 15 {
		t.Fatalf("the corrections have no effect: %+v", first.Summary)
	}
	for name, c := range map[string]struct {
		file job.File
		want *train.Result
	}{
		"before the table":     {recordOf(t, plain), plain},
		"before its change":    {recordOf(t, first), first},
		"with the table named": {recordOf(t, first, "data.corrections="+table), second},
		"with the data named":  {recordOf(t, first, "data=photos"), second},
		"with none":            {recordOf(t, first, "data.corrections=none"), plain},
	} {
		if got := trained(t, c.file); got.Digest != c.want.Digest || recordOf(t, got).Data.Corrected != recordOf(t, c.want).Data.Corrected {
			t.Errorf("the job %s has the digest %s, want %s", name, got.Digest, c.want.Digest)
		}
	}
}

func TestLaterRunsInheritTheirTables(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos", 8, 1)
	writeFile(t, "fix.csv", []byte("file,label,exclude\ndark/p0_0.pgm,,yes\n"))
	first := trained(t, parse(t, "epochs=1", "data.corrections=fix.csv", "data.exclude=p1_0.pgm"))
	must(t, os.Rename("photos", "kept"))
	writeNoisy(t, "photos", 10, 1)
	for _, earlier := range []string{"model.weights=", "teacher.from="} {
		if later := trained(t, parse(t, "epochs=1", earlier+first.Dir)); later.TrainExamples+later.TestExamples != 20-3 {
			t.Errorf("%s: %s", earlier, later.DataJSON)
		}
	}
	if other := trained(t, parse(t, "epochs=1", "data.dir=kept", "teacher.from="+first.Dir)); other.TrainExamples+other.TestExamples != 16 {
		t.Errorf("another folder: %s", other.DataJSON)
	}
}
