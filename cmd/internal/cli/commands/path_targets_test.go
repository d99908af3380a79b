package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeAges writes two images for each of these ages, in folders that the ages name.
func writeAges(t *testing.T, dir string, ages ...int) {
	for _, age := range ages {
		folder := filepath.Join(dir, fmt.Sprint(age))
		must(t, os.MkdirAll(folder, 0o755))
		for i := range 2 {
			pixels := fmt.Sprintf("%-64s", fmt.Sprint(dir, age, i))
			must(t, os.WriteFile(filepath.Join(folder, fmt.Sprintf("%x.pgm", 7919*(age+1000)+i)), []byte("P5 8 8 255\n"+pixels), 0o644))
		}
	}
}

func TestTargetsFromFolderNames(t *testing.T) {
	t.Chdir(t.TempDir())
	writeAges(t, "own", -999, 20, 22, 25, 27, 30, 31, 34, 38, 40, 41, 45, 50)
	writeAges(t, "new", -999, 21, 33)
	must(t, os.WriteFile("job.yaml", []byte("model: {layers: [{type: gap}, {type: linear, out: 4}, {type: linear, out: 1}]}\nbatch: 8\n"), 0o644))
	const training = "train --job job.yaml --data own --threads 1 --epochs 1 --target-column age"
	says(t, 2, training+" --out coded", "age is -999 in 2 examples", "--unlabelled -999", "--unlabelled none")
	says(t, 0, training+" --unlabelled none --out coded")
	says(t, 0, "model eval coded --data own")
	says(t, 0, training+" --unlabelled -999 --out run", "26 found", "2 left out")
	if stored, err := os.ReadFile("run/job.yaml"); err != nil || !strings.Contains(string(stored), "-999") {
		t.Errorf("the job file lacks the code: %s, %v", stored, err)
	}
	says(t, 0, "model eval run --data new", "all 4 examples")
	says(t, 0, "model eval coded --data new --unlabelled -999", "all 4 examples")

	// Numbered folders stay classes for a job that only starts from a model whose target came from a table.
	writeMeasured(t, "table", 20, false)
	says(t, 0, "train --job job.yaml --data table --threads 1 --epochs 1 --target-column size --out sized")
	says(t, 0, "train --data new --weights sized --threads 1 --epochs 1 --out classes", "3 classes")
}
