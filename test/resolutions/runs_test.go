//go:build long

package resolutions

import (
	"os"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/job"
	"convoy/nn"
	"convoy/train"
)

// An earlierRun describes a finished run. Jobs start from its weights, learn from it, or repeat its job file.
type earlierRun struct {
	name, set string
	model     string // is "" if the settings choose the network
	settings  string // are separated by semicolons
}

const (
	numberedLayers = "model.layers=[{type: conv, out: 4, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 3}]"
	namedLayers    = "model.layers=[{type: conv, name: stem, out: 4, kernel: 3}, {type: batchnorm, name: norm}, {type: gap}, {type: linear, name: fc, out: 3}]"
	logitLayers    = "model.layers=[{type: conv, out: 4, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 1}]"

	// After the runs that start from these files, the first is removed, and the second gets other values.
	lostWeights    = "lost/net.safetensors"
	changedWeights = "changed/net.safetensors"
)

// earlierRuns begins with the quickRuns that the quick seeds may use.
var earlierRuns = []earlierRun{
	{"augmented", "colour", "tiny-resnet", "augment.flip=true; augment.shift=2; class_weights=balanced; input.resize=20"},
	{"tuned", "photos", "tiny-resnet", "model.pretrained=true; model.freeze=encoder.layer.9"},
	{"plain", "grey", "lenet-relu", "batch=8"},
	{"numbered", "grey", "", numberedLayers + "; sampling=weighted; class_shares=[1, 2, 2]; augment.cutout=4"},
	{"named", "colour", "", namedLayers + "; criterion.reduction=mean; criterion.weight=[1, 2, 2]; input.normalize=dataset"},
	{"logit", "colour-pair", "", logitLayers + "; positive=dog; sampling=balanced"},
	{"positive", "photos-pair", "tiny-mobilenet", "model.pretrained=true; positive=cat; input.fit=pad; input.resize=24; model.freeze=backbone"},
	{"probe", "photos", "tiny-probe", "model.pretrained=true"},
	{"transformed", "colour", "tiny-resnet", "augment.transforms=[{type: vertical_flip}, {type: horizontal_flip}]; data.validation=0.2"},
	{"effort", "colour", "", "effort=1; augment.flip=true"},
	{"tags", "tags", "tiny-resnet", "augment.flip=true; criterion.reduction=mean; criterion.pos_weight=[1, 2, 3]"},
	{"sizes", "sizes-photos", "tiny-resnet", "input.resize=24; input.fit=crop; augment.brightness=0.2"},
	{"lost", "grey-val", "tiny-resnet", "model.weights=" + lostWeights},
	{"changed", "colour", "tiny-mobilenet", "model.weights=" + changedWeights},
	{"folded", "grey", "lenet-bn", "data.folds=2"},
	{"student", "colour", "tiny-resnet", "teacher=runs/augmented"},
}

const quickRuns = 2

func runNamed(name string) earlierRun {
	return earlierRuns[slices.IndexFunc(earlierRuns, func(r earlierRun) bool { return r.name == name })]
}

// drawRun draws one of the runs whose data set passes a test. It returns false if there is none.
func (c *combination) drawRun(suits func(dataSet) bool) (earlierRun, bool) {
	runs := earlierRuns
	if c.quick {
		runs = runs[:quickRuns]
	}
	runs = lists.Where(runs, func(r earlierRun) bool { return suits(dataSetNamed(r.set)) })
	if len(runs) == 0 {
		return earlierRun{}, false
	}
	return oneOf(c.dice, runs...), true
}

func anySet(dataSet) bool { return true }

// hasSameTask reports whether another set has the same classes or targets.
func (s dataSet) hasSameTask(other dataSet) bool {
	return s.target == other.target && slices.Equal(s.classes, other.classes)
}

// runFolder trains a run for one epoch, and returns its folder.
func (w *workspace) runFolder(r earlierRun) string {
	dir := "runs/" + r.name
	return w.fixture(dir, func() {
		settings := slices.Concat(w.dataSettings(dataSetNamed(r.set)), []string{"epochs=1"})
		if r.model != "" {
			settings = append(settings, "model="+r.model)
		}
		if !strings.Contains(r.settings, "model.pretrained") {
			settings = append(settings, "model.pretrained=false")
		}
		switch {
		case strings.Contains(r.settings, "model.pretrained"):
			w.cachePinned(r.model)
		case strings.Contains(r.settings, "teacher"):
			w.runFolder(runNamed("augmented"))
		case strings.Contains(r.settings, lostWeights):
			writeFile(w.t, lostWeights, w.weightsOfModel(r.model, ""))
			defer func() { must(w.t, os.Remove(lostWeights)) }()
		case strings.Contains(r.settings, changedWeights):
			writeFile(w.t, changedWeights, w.weightsOfModel(r.model, ""))
			defer writeFile(w.t, changedWeights, w.randomWeights(tinyLayers(5, false), nn.Shape{C: 3, H: 24, W: 24}, 2, ""))
		}
		f, err := job.ParseOverrides(append(settings, strings.Split(r.settings, "; ")...)...)
		must(w.t, err)
		_, err = train.Run(w.t.Context(), f, train.Options{Dir: dir, Threads: 1})
		must(w.t, err)
	})
}

// continuedFolder continues a run for a second epoch, and returns the folder of the new run.
func (w *workspace) continuedFolder(r earlierRun) string {
	dir := "runs/" + r.name + "-continued"
	return w.fixture(dir, func() {
		_, err := train.Resume(w.t.Context(), w.runFolder(r), train.Options{Dir: dir, Threads: 1}, "epochs=2")
		must(w.t, err)
	})
}
