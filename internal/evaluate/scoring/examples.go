package scoring

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/data/preprocess"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

// All selects the training, validation and test examples of a set together.
const All = "all"

// A Position says where an example is in its data set.
type Position struct {
	Split string
	Index int // in the split, from 0
}

// selection is the examples of a set that an evaluation takes.
type selection struct {
	set    *core.Set
	splits []string
	n, all int        // n are spread evenly over all of the splits
	only   []Position // or else over these
}

func selectionOf(set *core.Set, split string, most int) (selection, error) {
	s := selection{set: set, splits: []string{split}}
	if split == All && set.Manifest.TrainAll { // its test examples are training examples too
		s.splits = []string{core.Train}
	} else if split == All {
		s.splits = []string{core.Train, core.Val, core.Test}
	}
	for _, name := range s.splits {
		s.all += set.Manifest.Len(name)
	}
	s.n = s.all
	if most > 0 {
		s.n = min(most, s.all)
	}
	if s.n == 0 {
		return s, fmt.Errorf("data set %s has no %s examples: choose another split", set.Manifest.Name, split)
	}
	return s, nil
}

// of returns the selection of some examples of the same set.
func (s selection) of(positions []Position) selection {
	s.only, s.n, s.all = positions, len(positions), len(positions)
	return s
}

func (s selection) position(i int) Position {
	p := Position{Index: int(int64(i) * int64(s.all) / int64(s.n))}
	if s.only != nil {
		return s.only[p.Index]
	}
	for _, p.Split = range s.splits {
		n := s.set.Manifest.Len(p.Split)
		if p.Index < n {
			break
		}
		p.Index -= n
	}
	return p
}

// read decodes an example of a set into photo, and returns its label.
func (p Position) read(set *core.Set, photo *core.Photo) (label int) {
	return photosOf(set.Split(p.Split), set.Manifest).Photo(p.Index, photo)
}

// readHeldOut is read for an evaluation whose preparation has this core.FitOf.
func (p Position) readHeldOut(set *core.Set, fit string, h *core.HeldOut) (label int) {
	return core.ReadHeldOut(photosOf(set.Split(p.Split), set.Manifest), p.Index, fit, h)
}

// converts returns an error if the images of a data set cannot become the network's input.
func (t *Network) converts(m core.Manifest) error {
	if d := t.Recipe.Data; m.Channels != d.Channels && m.Channels*d.Channels != 3 {
		return fmt.Errorf("data set %s has images of %d channels, the network was trained on %d: name a set with as many", m.Name, m.Channels, d.Channels)
	}
	return nil
}

// Squashes reports whether a network that was trained on d first squashes each image to the size of those examples.
func Squashes(d job.Data) bool { return d.Photos == job.Reduction{} && !d.Exact }

// AsPredicted returns the input of a job on d with what its card adds for images of other sizes. The examples
// of d get the same values from both.
func AsPredicted(in job.Input, d job.Data) job.Input {
	switch {
	case Squashes(d):
		in.Photos = ""
	case d.Photos == job.Reduction{}:
		in.Height, in.Width = in.Resized(d)
		in.Fit = cmp.Or(in.Fit, job.FitSquash)
		in.Photos = job.PhotosOriginal
	}
	return in
}

// converted gives an example of the set m the channels of the network's examples, and their size if
// a prediction does so.
func (t *Network) converted(p core.Photo, m *core.Manifest) core.Photo {
	d := t.Recipe.Data
	p.Pixels = preprocess.InChannels(p.Pixels, m.Channels, d.Channels)
	if Squashes(d) && (p.Height != d.Height || p.Width != d.Width) {
		return core.Photo{Pixels: core.Resize(p.Pixels, d.Channels, p.Height, p.Width, d.Height, d.Width), Height: d.Height, Width: d.Width}
	}
	return p
}

// prepare writes the network's input for examples low to low+len(labels) of a selection to
// images, and their labels in the set to labels.
func (t *Network) prepare(pool *kernels.Pool, p *core.Preparation, s selection, low int, images []float32, labels []int32) {
	const perTask = 16
	n, size := len(labels), p.Len()
	pool.Run((n+perTask-1)/perTask, func(task int) {
		var h core.HeldOut
		for i := task * perTask; i < min((task+1)*perTask, n); i++ {
			labels[i] = int32(s.position(low+i).readHeldOut(s.set, core.FitOf(p), &h))
			core.PrepareHeldOut(p, core.HeldOut{Photo: t.converted(h.Photo, &s.set.Manifest), Fit: h.Fit}, images[i*size:][:size])
		}
	})
}

// A block has examples of classes that the network knows, ready for a pass.
type block struct {
	indices []int   // in their selection
	labels  []int32 // the network's
	images  []float32
}

// score writes the scores of a block of s. It takes those that heldOut has.
func (b block) score(pass *nn.Run, s selection, heldOut map[Position][]float32, scores []float32) {
	if slices.ContainsFunc(b.indices, func(i int) bool { return heldOut[s.position(i)] == nil }) {
		pass.Scores(b.images, scores)
	}
	classes := len(scores) / len(b.indices)
	for k, i := range b.indices {
		copy(scores[k*classes:][:classes], heldOut[s.position(i)])
	}
}

// labelsIfScored returns the stored label of each example of a selection if heldOut has scores for all of them, and
// otherwise nil. Their images then need not be decoded.
func (s selection) labelsIfScored(ctx context.Context, heldOut map[Position][]float32) (labels []int32, err error) {
	bySplit := map[string][]int32{}
	for i := range s.n {
		if heldOut[s.position(i)] == nil {
			return nil, nil
		}
	}
	for i := range s.n {
		at := s.position(i)
		if bySplit[at.Split] == nil {
			if bySplit[at.Split], err = s.set.Labels(ctx, at.Split); err != nil {
				return nil, err
			}
		}
		labels = append(labels, bySplit[at.Split][at.Index])
	}
	return labels, nil
}

// blocks calls use for each block of a selection. Of o it reads AtOnce, HeldOut and Progress.
func (t *Network) blocks(ctx context.Context, pool *kernels.Pool, s selection, l labelling, o EvalOptions, use func(block) error) error {
	inputs, err := t.preparation()
	if err != nil {
		return err
	}
	scoredLabels, err := s.labelsIfScored(ctx, o.HeldOut)
	if err != nil {
		return err
	}
	size, most := t.Net.Input().Len(), cmp.Or(o.AtOnce, t.perPass(s.n))
	labels, images := make([]int32, most), make([]float32, most*size)
	for low := 0; low < s.n; low += most {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("evaluate: %w", err)
		}
		if o.Progress != nil {
			o.Progress(low, s.n)
		}
		read := labels[:min(most, s.n-low)]
		if scoredLabels != nil {
			copy(read, scoredLabels[low:])
		} else {
			t.prepare(pool, inputs, s, low, images, read)
		}
		if err := s.set.Err(); err != nil {
			return err
		}
		var known []int // the examples of classes that the network has move to the front
		for i, stored := range read {
			at := s.position(low + i)
			label := core.LabelOf(s.set, at.Split, at.Index, int(stored))
			if label == core.Excluded {
				continue
			}
			l.read[label]++
			if own := l.labels[label]; own != unknown {
				copy(images[len(known)*size:], images[i*size:][:size])
				labels[len(known)], known = own, append(known, low+i)
			}
		}
		if k := len(known); k > 0 {
			if err := use(block{known, labels[:k], images[:k*size]}); err != nil {
				return err
			}
		}
	}
	return nil
}

// InputAt returns the network's input for an example of a set, as in an evaluation, and the example's stored label.
func (t *Network) InputAt(pool *kernels.Pool, set *core.Set, at Position) (input []float32, label int, err error) {
	p, err := t.preparation()
	if err != nil {
		return nil, 0, err
	}
	input, labels := make([]float32, p.Len()), make([]int32, 1)
	t.prepare(pool, p, selection{set: set}.of([]Position{at}), 0, input, labels)
	return input, int(labels[0]), set.Err()
}
