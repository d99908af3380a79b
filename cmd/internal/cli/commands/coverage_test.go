package commands

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
)

// covered runs a command with -o json, and checks the kinds of its cautions about coverage.
func covered(t *testing.T, line, wantKinds string) []cautions.Caution {
	t.Helper()
	code, stdout, stderr := ran(t, strings.Fields(line+" -o json")...)
	if code != 0 {
		t.Fatalf("%s exits with %d:\n%s", line, code, stderr)
	}
	found := lists.Where(decode[struct{ Cautions []cautions.Caution }](t, stdout).Cautions, cautions.Caution.IsAboutCoverage)
	if kinds := strings.Join(lists.Map(found, func(c cautions.Caution) string { return c.Kind }), " "); kinds != wantKinds {
		t.Fatalf("%s: cautions %+v, want %q", line, found, wantKinds)
	}
	return found
}

// advisedFlags returns the first text in backquotes, without the quotes for a shell.
func advisedFlags(c cautions.Caution) string {
	return " " + strings.NewReplacer("'", "", `"`, "").Replace(strings.Split(c.Text, "`")[1])
}

const briefly = "train --model lenet --resize 28 --normalize auto --lr 0.01 --batch 8 --epochs 1 --threads 1 --data "

// patientPhotos writes three photos of each patient from first to end-1.
func patientPhotos(t *testing.T, dir string, colours, first, end int) {
	for i := 3 * first; i < 3*end; i++ {
		glowing(t, fmt.Sprintf("%s/patient%d_%d.png", dir, i/3, i%3), colours, 8, uint64(i+1000*len(dir)))
	}
}

func TestCoverageOfAGrowingSet(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	patientPhotos(t, "p/ant", 1, 0, 5)
	patientPhotos(t, "p/bee", 2, 5, 10)
	covered(t, briefly+"p --folds 2 --out old", "")
	covered(t, "job status old", "")
	says(t, 0, "model eval old --data p", "these are the pooled predictions of the folds")
	says(t, 2, "model eval old --data p --precision fp32", "the model has seen all its images")
	says(t, 0, "model export old --out alone.safetensors")
	says(t, 2, "model eval alone.safetensors --data p --group-pattern (patient[0-9]+)", "the model has seen all its images")
	says(t, 0, "model calibrate alone.safetensors --data p --group-pattern (patient[0-9]+) --accept 1 --out fitted.safetensors", "trained on 30 of these 30 images")

	patientPhotos(t, "p/cow", 4, 10, 14)
	glowing(t, "p/ant/patient0_3.png", 1, 8, 1)
	glowing(t, "p/ant/patient20_0.png", 1, 8, 2)
	says(t, 0, "model eval old --data p", "30 trained or validated the model", "1 had a group in common with a training image")
	says(t, 0, "model eval old --data p -o json", `note: The network does not know the class "cow"`)
	untested := covered(t, briefly+"p --weights old --out new", "untested_classes")
	if !strings.Contains(untested[0].Text, `"bee". The images of this class have trained the initial weights`) {
		t.Errorf("a new class: %+v", untested)
	}
	covered(t, "job status new", "untested_classes")
}

func TestATableThatHidesNewPhotos(t *testing.T) {
	t.Chdir(t.TempDir())
	table := "file,label\n"
	for i := range 20 {
		class := []string{"ant", "bee"}[i%2]
		glowing(t, fmt.Sprintf("p/%s/%d.png", class, i), 1+i%2, 8, uint64(i))
		table += fmt.Sprintf("%s/%d.png,%s\n", class, i, class)
	}
	if err := os.WriteFile("fixed.csv", []byte(strings.Replace(table, "0.png,ant", "0.png,bee", 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	covered(t, briefly+"p --labels fixed.csv --out old", "")
	for i := range 10 {
		glowing(t, fmt.Sprintf("p/cow/%d.png", i), 4, 8, uint64(i))
	}
	covered(t, "model eval old", "")
	hidden := covered(t, "model eval old --data p", "left_out_images")
	covered(t, briefly+"p --weights old --out hidden", "left_out_images")
	covered(t, briefly+"p --weights old --out new"+advisedFlags(hidden[0]), "")
	says(t, 0, "job status new", "3 classes")

	// Unlabelled images train, so they are not left out.
	covered(t, briefly+"p --labels fixed.csv --teacher old --unlabelled-data p --out student", "")
	covered(t, "model eval student --data p", "")
}

func TestCoverageOfStudents(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	patientPhotos(t, "p/ant", 1, 0, 5)
	patientPhotos(t, "p/bee", 2, 5, 10)
	patientPhotos(t, "unlabelled", 1, 0, 12)
	const set = `p --group-pattern (patient\d+)`
	covered(t, briefly+set+" --out teacher", "")
	says(t, 2, briefly+set+" --teacher teacher --folds 2", "a teacher was trained on")
	patientPhotos(t, "others/ant", 1, 20, 25)
	patientPhotos(t, "others/bee", 2, 25, 30)
	covered(t, briefly+`others --group-pattern (patient\d+) --out stranger`, "")
	covered(t, briefly+set+" --teacher stranger --folds 2 --unlabelled-data unlabelled", "shared_groups")
	student, _ := trained(t, strings.Fields(briefly+set+" --teacher teacher --unlabelled-data unlabelled --out student -o json")...)
	again, _ := trained(t, "train", "--job", "student/job.yaml", "-o", "json")
	if student.UnlabelledExamples != 36-student.TestExamples || again.Digest != student.Digest {
		t.Errorf("%d unlabelled images beside %d test images; the digests are %s and %s", student.UnlabelledExamples, student.TestExamples, student.Digest, again.Digest)
	}
	covered(t, "train --resume student --epochs 2", "")

	record, err := os.ReadFile("student/job.yaml")
	if err == nil { // as a release has written it
		err = os.WriteFile("student/job.yaml", []byte(strings.Replace(string(record), "copies: groups", "copies: together", 1)), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	shared := covered(t, "train --job student/job.yaml", "shared_groups")
	covered(t, "train --job student/job.yaml"+advisedFlags(shared[0]), "")
}

func TestUnknownLabelsOfAMultiLabelSet(t *testing.T) {
	t.Chdir(t.TempDir())
	tables := map[string]string{"old.csv": "file,labels\n", "new.csv": "file,labels\n"}
	for i := range 12 {
		glowing(t, fmt.Sprintf("p/%d.png", i), 1+i%3, 8, uint64(i))
		labels := []string{"ant", "bee", "ant|bee"}[i%3]
		tables["old.csv"] += fmt.Sprintf("%d.png,%s\n", i, labels)
		tables["new.csv"] += fmt.Sprintf("%d.png,%s|cow\n", i, labels)
	}
	for name, content := range tables {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	trained(t, strings.Fields(briefly+"p --labels old.csv --out old -o json")...)
	got := covered(t, "model eval old --data p --labels new.csv", "unknown_classes")
	if *got[0].Overall != 0 || got[0].UnknownExamples != 2 { // the others have trained the network
		t.Errorf("%+v", got)
	}
}

// The later folder has none of the trained images, so only the names of its patients show which are known.
func TestNewImagesOfTrainedPatientsAreNotHeldOut(t *testing.T) {
	t.Chdir(t.TempDir())
	for class, colours := range map[string]int{"ant": 1, "bee": 2} {
		patientPhotos(t, "first/"+class, colours, 100*colours, 100*colours+10)
		patientPhotos(t, "second/"+class, colours, 100*colours, 100*colours+14)
	}
	says(t, 0, briefly+"first --out old")
	says(t, 0, briefly+"second --weights old --out new")
	trained := map[string]bool{}
	for _, run := range []string{"old", "new"} {
		list, err := os.ReadFile(run + "/images.csv")
		must(t, err)
		tested := 0
		for row := range strings.Lines(string(list)) {
			patient, _, _ := strings.Cut(row, "_")
			trained[patient] = trained[patient] || strings.Contains(row, ",train,")
			if !strings.Contains(row, ",test,") {
				continue
			}
			if tested++; trained[patient] {
				t.Errorf("%s tests on a trained patient: %s", run, row)
			}
		}
		if tested == 0 {
			t.Errorf("%s has no test images", run)
		}
	}
	says(t, 0, "model eval old --data second", "54 had a group in common with a training image")
}
