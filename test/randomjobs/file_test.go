//go:build long

package randomjobs

import (
	"fmt"
	"math/rand/v2"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/nn"
)

// A sample is a job file with its data set.
type sample struct {
	text    string
	set     *core.Set
	threads int
	extreme bool // see generator

	file      job.File
	recipe    job.Recipe
	rejection error
}

// noise is examples of random pixels.
type noise struct{ examples, classes int }

func (n noise) Len() int { return n.examples }

func (n noise) Example(i int, pixels []byte) int {
	random := rand.NewPCG(uint64(n.examples), uint64(i))
	for i := range pixels {
		pixels[i] = byte(random.Uint64())
	}
	return n.classes - 1 - i%n.classes
}

// draw makes the job of a seed, and resolves it.
func (s *sample) draw(seed uint64) (err error) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), numbers: []int{1}}
	if g.oneIn(3) {
		g.wild = 1 + g.IntN(3)
	}
	side := func() int { return pick(g, 1, 2, 3, 4, 5, 7, 8, 9, 12, 14, 16, 17, 20, 28, 32, 33) }
	m := core.Manifest{Name: "noise", Classes: pick(g, 2, 2, 3, 5, 10, 10, 16, 17, 100), Channels: pick(g, 1, 1, 1, 2, 3, 3, 3, 16, 17), Height: side(), Width: side()}
	switch g.IntN(40) {
	case 0:
		m.Classes, m.Height, m.Width = pick(g, 1, 1000, 65535), 1+g.IntN(2), 1
	case 1:
		m.Height, m.Width = 1+g.IntN(3), pick(g, 257, 600)
	case 2:
		m.Channels, m.Height = 64, 1+g.IntN(4)
	}
	batch := pick(g, 1, 2, 3, 4, 5, 8, 17, 33, 300)
	train := noise{1 + g.IntN(min(batch+2, 20)), m.Classes}
	if s.set, err = core.Import(m, train, noise{pick(g, 1, 2, 3, 5, 9, 35), m.Classes}); err != nil {
		return err
	}
	input, in := g.input(nn.Shape{C: m.Channels, H: m.Height, W: m.Width})
	layers := g.network(in, m.Classes, batch)
	s.threads, s.extreme = pick(g, 1, 2, 2, 2, 3, 4), g.extreme
	for range 3 { // many settings suit only some networks or images
		s.text = fmt.Sprintf("model:\n  layers: %s\n%sdata: noise\n%s\nepochs: 1\nbatch: %d\nseed: %d\n%s", layers, g.some(model), input, batch, seed, g.some(settings))
		if s.file, s.recipe, s.rejection = s.resolve(); s.rejection == nil || g.oneIn(4) {
			break
		}
	}
	return nil
}

// resolve reads the job file as the commands do.
func (s *sample) resolve() (job.File, job.Recipe, error) {
	f, err := job.Parse([]byte(s.text), "job.yaml")
	if err != nil {
		return f, job.Recipe{}, err
	}
	_, r, err := resolve.Job(f, s.set.Manifest)
	return f, r, err
}

// input draws the key input, and returns the shape that it gives to images.
func (g *generator) input(in nn.Shape) (string, nn.Shape) {
	text := "input: {normalize: " + pick(g, "auto", "auto", "unit", "dataset", "dataset", "range, low: -2, high: 1")
	if g.oneIn(6) {
		in.H, in.W = 1+g.IntN(36), 1+g.IntN(36)
		if g.wild > 0 && g.oneIn(4) {
			in.H, in.W = pick(g, 1, 4096), pick(g, 1, 4096, 4097)
		}
		text += fmt.Sprintf(", resize: %dx%d", in.H, in.W)
	}
	if g.oneIn(6) {
		pad := 1 + g.IntN(3)
		if g.wild > 0 && g.oneIn(4) {
			pad = 1024
		}
		in.H, in.W = in.H+2*pad, in.W+2*pad
		text += fmt.Sprint(", pad: ", pad)
	}
	return text + "}", in
}

// A choice is lines of which a job has one, or none.
type choice struct {
	oneIn int
	lines []string
}

func (g *generator) some(choices []choice) (lines string) {
	for _, c := range choices {
		if g.oneIn(c.oneIn) {
			lines += pick(g, c.lines...) + "\n"
		}
	}
	return lines
}

var model = []choice{
	{3, []string{"  init: he", "  init: lecun", "  init: identity", "  init: balanced"}},
	{3, []string{"  freeze: backbone", "  freeze: backbone", "  freeze: [0]", "  freeze: [1]", "  freeze: [2]", "  freeze: [0, 1]", `  freeze: ["1.0"]`}},
}

var settings = []choice{
	{1, []string{"micro_batches: 1", "micro_batches: 2", "micro_batches: 2", "micro_batches: 4", "micro_batches: 8", "micro_batches: 32", "micro_batches: 1024"}},
	{1, []string{
		"optimizer: {lr: 0.001}",
		"optimizer: {lr: 0.001, momentum: 0.9, nesterov: true, weight_decay: 0.01, decay_biases: false}",
		"optimizer: {lr: 0.001, momentum: 0.5, clip_norm: 0.1, bias: {lr_factor: 2}, scale: {lr_factor: 0}}",
		"optimizer: {type: adam, lr: 0.001, beta1: 0, clip_norm: 1}",
		"optimizer: {type: adamw}",
		"optimizer: {type: muon, lr: 0.001, block_rows: 8}",
	}},
	{5, []string{"average: {decay: 0.9}", "average: {decay: 0.5, ramp: 3, lookahead: true}", "average: {decay: 0.99, every: 2}"}},
	{5, []string{"schedule: cosine", "schedule: linear", "schedule: {type: step, every: 1}", "schedule: {warmup_steps: 1}"}},
	{3, []string{"wire: bf16", "wire: bf16", "wire: {format: bf16, unit: 2}"}},
	{5, []string{"algorithm: direct", "precision: int16", "precision: mixed"}},
	{4, []string{"loss: squared-distance", "loss: cross-entropy", "label_smoothing: 0.1", "label_smoothing: 0.999"}},
	{3, []string{
		"augment: {flip: true}", "augment: {flip: alternate, crop: 1}", "augment: {shift: 3, cutout: 4}", "augment: {cutout: 1, brightness: 4}",
		"augment: {contrast: 4, brightness: 0.1}", "augment: {saturation: 4, crop: 2}",
		"augment: {resized_crop: 0.001, rotate: 180}", "augment: {resized_crop: 1, trivial: true, shift: 1}", "augment: {trivial: true, mixup: 0.001}",
		"augment: {cutmix: 100, rotate: 5}", "augment: {mixup: 0.8, cutmix: 1, flip: true}",
	}},
	{4, []string{"class_weights: balanced", "sampling: balanced", "sampling: balanced\nclass_weights: {0: 20}"}},
	{4, []string{"drop_last: true", "share_last: true", "share_last: false", "drop_last: true\nshare_last: true"}},
	{4, []string{"evaluation: {flip: true}", "evaluation: {shift: 1}", "evaluation: {flip: true, shift: 3, views: last}"}},
	{4, []string{
		"stages: [{statistics: given, backbone_lr_factor: [0.01, 0.5]}]",
		"stages: [{epochs: 0.5, freeze: backbone, augment: false}, {statistics: given, warmup: 0.5}]",
		`stages: [{epochs: 0.1, augment: flip}, {freeze: "*0", lr_factor: 2}]`,
	}},
	{4, []string{"local_steps: 2", "local_steps: 3\nouter: {lr: 0.7, momentum: 0.9}", "local_steps: 4096\nouter: {momentum: 0}"}},
}
