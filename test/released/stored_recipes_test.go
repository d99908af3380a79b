//go:build released

package released

import (
	"fmt"
	"testing"
)

// The tests of this file open what is stored since release 7.

// regressionJob predicts both columns of the table that measurements writes.
var regressionJob = fmt.Sprintf(photoNetwork, 2) + `data: {name: measured, dir: noise, labels: measurements.csv, target_column: "width,weight"}
batch: 8
epochs: 2
`

// measurements writes dir/measurements.csv, which has two numbers for each of the first 40 images
// of noisyPhotos.
func measurements(t *testing.T, dir string) {
	t.Helper()
	table := "file,width,weight\n"
	for i := range 40 {
		table += fmt.Sprintf("c%d/%02x%x.ppm,%d.5,%d\n", i%2, i, i, i%13, 100+7*i)
	}
	write(t, dir, "measurements.csv", table)
}

// scriptKeys has keys into which the transforms, sampler, loss, optimizer and scheduler of a PyTorch
// script are translated.
const scriptKeys = `augment:
  transforms:
    - {type: random_crop, size: 64, padding: 4, padding_mode: reflect}
    - {type: choice, steps: [{type: rotation, degrees: 20}, {type: color_jitter, brightness: 0.3}]}
    - {type: erasing}
sampling: replacement
criterion: {reduction: mean}
optimizer: {type: rmsprop, lr: 0.01}
schedule: {type: curve, curve: [[4, 0.5, 1], [4, 1, 0.1]]}
`

// TestStoredRegressionAndRecipes opens runs with numbers as targets, with a positive class, with Muon,
// with the keys of a PyTorch script, and with a recipe that --effort has chosen.
func TestStoredRegressionAndRecipes(t *testing.T) { since(t, 7, testStoredRegressionAndRecipes) }

func testStoredRegressionAndRecipes(t *testing.T, old *release) {
	dir := t.TempDir()
	type stored struct {
		Explicit []storedRun
		Effort   storedRun
	}
	runs := recall(t, old, dir, func(old *built) stored {
		noisyPhotos(t, dir, 40)
		measurements(t, dir)
		network := fmt.Sprintf(photoNetwork, 2)
		write(t, dir, "network.yaml", network)
		write(t, dir, "script.yaml", network+scriptKeys)
		write(t, dir, "regression.yaml", regressionJob)
		const images, flags = "noise/c0", " --data noise --batch 8 --epochs 2 "
		return stored{
			Explicit: []storedRun{
				storeRun(t, old, dir, "regression", images, "--job regression.yaml"),
				storeRun(t, old, dir, "positive", images, "--job network.yaml"+flags+"--positive c0"),
				storeRun(t, old, dir, "muon", images, "--job network.yaml"+flags+"--optimizer muon"),
				storeRun(t, old, dir, "script", images, "--job script.yaml"+flags),
			},
			Effort: storeRun(t, old, dir, "effort", images, "--job network.yaml"+flags+"--effort 1"),
		}
	})
	for _, run := range append(runs.Explicit, runs.Effort) {
		run.check(t, dir)
	}
}
