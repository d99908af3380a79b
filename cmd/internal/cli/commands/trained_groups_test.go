package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// groupPhotos writes images of some groups, with the numbers first to end within each. The format of a path
// gets the group and that number. If row is not "", it formats the group's cell in a table with this heading.
func groupPhotos(t *testing.T, dir, format string, groups, first, end int, heading, row string) {
	t.Helper()
	table := "file," + heading + ",label\n"
	for group := range groups {
		class := []string{"ant", "bee"}[group%2]
		for k := first; k < end; k++ {
			seed, file := 100*group+k, class+"/"+fmt.Sprintf(format, group, k)
			if row != "" {
				file = fmt.Sprintf("%x.png", uint32(seed+1)*2654435761)
				table += fmt.Sprintf("%s,"+row+",%s\n", file, 1000+7*group, class)
			}
			glowing(t, dir+"/"+file, 1+group%2, 8, uint64(seed))
		}
	}
	if row != "" {
		must(t, os.WriteFile(dir+"/labels.csv", []byte(table), 0o644))
	}
}

const (
	relatedImages = "had a group in common with a training image"
	cannotTell    = "Convoy cannot tell whether"
)

// lacks runs a command that must succeed without some texts.
func lacks(t *testing.T, line string, texts ...string) {
	t.Helper()
	code, stdout, stderr := ran(t, strings.Fields(line)...)
	for _, text := range texts {
		if code != 0 || strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), text) {
			t.Errorf("%s exits with %d, want 0 and no %q:\n%s%s", line, code, text, stdout, stderr)
		}
	}
}

// forgetGroupNames makes the groups of a run like those that release 8 has stored.
func forgetGroupNames(t *testing.T, run string) {
	t.Helper()
	files, _ := filepath.Glob(run + "/data/groups/*/trained.json")
	if len(files) != 1 {
		t.Fatalf("%s has the lists %q", run, files)
	}
	must(t, os.Remove(files[0]))
}

func TestTrainedGroupsInPaths(t *testing.T) {
	for name, format := range map[string]string{"stems": "P%d-%d.png", "folders": "mouse%d/%d.png"} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			groupPhotos(t, "first", format, 24, 0, 4, "", "")
			groupPhotos(t, "two", format, 24, 10, 12, "", "")
			groupPhotos(t, "one", format, 24, 20, 21, "", "")
			says(t, 0, briefly+"first --out old")
			says(t, 0, "model eval old --data two", "44 "+relatedImages)
			says(t, 0, "model eval old --data one", "22 "+relatedImages)
			says(t, 0, "model compare old old --data one", "22 "+relatedImages)
			lacks(t, "model eval old --data two --group-column none", relatedImages, cannotTell)
			forgetGroupNames(t, "old")
			says(t, 0, "model eval old --data two", "44 "+relatedImages)
		})
	}
}

func TestNumberedGroupsMayBeOthers(t *testing.T) {
	t.Chdir(t.TempDir())
	groupPhotos(t, "first", "%d_%d.png", 24, 0, 4, "", "")
	groupPhotos(t, "two", "%d_%d.png", 24, 10, 12, "", "")
	groupPhotos(t, "plain", "%[1]d.png", 24, 20, 21, "", "")
	says(t, 0, briefly+"first --out old")
	for _, line := range []string{"model eval old --data two", "model compare old old --data two", briefly + "two --weights old --out new", briefly + "two --teacher old --out student"} {
		says(t, 0, line, "the groups of 44 new images", cannotTell, "--group-pattern", "--group-column none")
	}
	says(t, 0, `model eval old --data two --group-pattern (\d+)_`, "44 "+relatedImages)
	lacks(t, "model eval old --data two --group-column none", relatedImages, cannotTell)
	lacks(t, "model eval old --data plain", relatedImages)
	lacks(t, briefly+"first --weights old --out again", cannotTell)
}

func TestTrainedGroupsInColumns(t *testing.T) {
	t.Chdir(t.TempDir())
	groupPhotos(t, "first", "", 24, 0, 4, "patient_id", "%d")
	groupPhotos(t, "heading", "", 24, 10, 12, "Patient ID", "%d")
	groupPhotos(t, "decimal", "", 24, 10, 12, "patient_id", "%d.0")
	groupPhotos(t, "one", "", 32, 20, 21, "patient_id", "%d")
	says(t, 0, briefly+"first --out old")
	says(t, 0, "model eval old --data heading", "44 "+relatedImages)
	says(t, 0, "model eval old --data decimal", "44 "+relatedImages)
	says(t, 0, "model eval old --data one", "22 "+relatedImages)
	lacks(t, "model eval old --data one --group-column patient_id", "a group of its own")

	// Only patients who have not trained may test an update or a student.
	old, err := os.ReadFile("old/images.csv")
	must(t, err)
	for run, flag := range map[string]string{"update": "--weights", "student": "--teacher"} {
		lacks(t, briefly+"one --out "+run+" "+flag+" old", cannotTell)
		list, err := os.ReadFile(run + "/images.csv")
		must(t, err)
		table, err := os.ReadFile("one/labels.csv")
		must(t, err)
		tested := 0
		for row := range strings.Lines(string(table)) {
			cells := strings.Split(row, ",")
			if !strings.Contains(string(list), fmt.Sprintf("%s,%s,the column label of labels.csv,test,", cells[0], strings.TrimSpace(cells[2]))) {
				continue
			}
			if tested++; strings.Contains(string(old), ",train,,,"+cells[1]+",") {
				t.Errorf("the %s tests on the trained patient %s", run, cells[1])
			}
		}
		if tested == 0 {
			t.Errorf("the %s has no test images:\n%s", run, list)
		}
	}

	// The patients of a run that has one image of each.
	groupPhotos(t, "single", "", 24, 30, 31, "patient_id", "%d")
	says(t, 0, briefly+"single --out once")
	says(t, 0, "model eval once --data heading", "44 "+relatedImages)

	forgetGroupNames(t, "old")
	says(t, 0, "model eval old --data decimal", cannotTell)
	says(t, 0, "model eval old --data one", cannotTell)
	lacks(t, "model eval old --data decimal --group-column none", cannotTell)
}
