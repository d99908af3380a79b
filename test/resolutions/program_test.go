//go:build long

package resolutions

import (
	"strings"

	"convoy/job"
)

// This file uses job.File as a Go program outside of Convoy may: it sets fields directly.

// A fieldChange sets fields of a file directly, so that the file does not know that they were given.
type fieldChange struct {
	name  string
	apply func(*job.File)
}

var fieldChanges = []fieldChange{
	{"Epochs", func(f *job.File) { f.Epochs = 7 }},
	{"Batch", func(f *job.File) { f.Batch = 48 }},
	{"MicroBatches", func(f *job.File) { f.MicroBatches = 2 }},
	{"Optimizer.LR", func(f *job.File) { f.Optimizer.LR = 0.03 }},
	{"Optimizer.WeightDecay", func(f *job.File) { f.Optimizer.WeightDecay = 0.002 }},
	{"Optimizer.Type to Muon", func(f *job.File) { f.Optimizer.Type = job.OptimizerMuon }},
	{"Optimizer to Adam", func(f *job.File) { f.Optimizer = job.Optimizer{Type: job.OptimizerAdam, LR: 0.002} }},
	{"Schedule.Type", func(f *job.File) { f.Schedule.Type = job.ScheduleCosine }},
	{"Augment.Flip", func(f *job.File) { f.Augment.Flip = true }},
	{"the input's size", func(f *job.File) { f.Input.Height, f.Input.Width = 28, 28 }},
	{"the input's size and fit", func(f *job.File) { f.Input.Height, f.Input.Width, f.Input.Fit = 28, 28, job.FitCrop }},
	{"Input.Normalize", func(f *job.File) { f.Input.Normalize = job.NormalizeUnit }},
	{"Weights.Freeze", func(f *job.File) { f.Weights.Freeze = []string{"backbone"} }},
	{"Stages", func(f *job.File) { f.Stages = nil }},
	{"Effort", func(f *job.File) { f.Effort = 2 }},
	{"Effort beyond its range", func(f *job.File) { f.Effort = 9 }},
	{"PlanFor", func(f *job.File) { f.PlanFor = 8 }},
	{"Checkpoint.Keep", func(f *job.File) { f.Checkpoint.Keep = 4 }},
}

func (c *combination) changeFields(f *job.File) {
	for range 1 + c.below(3) {
		change := oneOf(c.dice, fieldChanges...)
		c.describe("the program sets %s", change.name)
		change.apply(f)
	}
}

// fileByHand puts a file together from job.Default, without parsing anything.
func (c *combination) fileByHand() (job.File, bool) {
	c.drawSet(anySet)
	f := job.Default()
	f.Name, f.Data.Name, f.Model = "mine", c.set.name, oneOf(c.dice, "lenet-relu", "lenet-bn", "resnet18", "tiny-mobilenet", "tiny-probe")
	if !strings.HasPrefix(f.Model, "lenet") {
		f.Pretrained = c.percent(50)
	}
	if !f.Pretrained && c.percent(25) {
		f.Weights.From = "weights.safetensors"
	}
	settings := c.drawSettings(oneOf(c.dice, 0, 0, 1))
	c.describe("job.Default with the model %s, pretrained %t, weights %q, and Set of %q", f.Model, f.Pretrained, f.Weights.From, settings)
	for _, setting := range settings {
		if c.failed(f.Set(setting)) {
			return f, false
		}
	}
	return f, true
}

// changedFile resolves a file that a program has put together or changed.
func changedFile(c *combination) {
	c.dataIsFixed = true
	newFile := func() (job.File, bool) { return c.drawFile(unopenedStarts) }
	if c.percent(30) {
		newFile = c.fileByHand
	}
	if f, ok := newFile(); ok {
		c.changeFields(&f)
		c.resolveFor(f, c.drawManifest())
	}
}
