package scoring

import (
	"cmp"
	"context"
	"fmt"
	"image"
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/picture"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/kernels"
)

const (
	// MaxSamples is the most examples that ChooseExamples returns.
	MaxSamples = 16
	// SamplesAtOnce is the number of examples in a pass of Samples.
	SamplesAtOnce = 4

	sampleShards = 4   // more than one, because many sets are sorted by class
	sampleSide   = 128 // pixels; larger images are shown smaller
)

// Example is a test example as its data set stores it.
type Example struct {
	Index int
	target.Value
	photo   core.Photo
	heldOut core.HeldOut // as the set has fitted it, if it has
}

// ShardByShard opens a set for reading in order, with one shard in memory. It does not call get if
// the set is built in.
func ShardByShard(ctx context.Context, m core.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) (*core.Set, error) {
	if m.Builtin() {
		return core.Digits(), nil
	}
	return lazily(m, 0, func(sha digest.Sum) ([]byte, error) { return get(ctx, sha) })
}

// ChooseExamples returns examples from all over a set's core.SampleSplit, always the same ones. It calls get for
// at most four shards, and for none if the set is built in.
func ChooseExamples(ctx context.Context, m core.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) ([]Example, error) {
	set, err := ShardByShard(ctx, m, get)
	if err != nil {
		return nil, err
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return nil, err
	}
	split := core.SampleSplit(m)
	shards := slices.DeleteFunc(slices.Clone(m.Shards), func(s core.Shard) bool { return s.Split != split || split == core.Train && s.First >= m.Labelled() })
	var examples []Example
	used := min(len(shards), sampleShards)
	for k := range used {
		s := shards[k*len(shards)/used]
		n := min(s.Count, (MaxSamples-len(examples))/(used-k))
		for i := range n {
			e := Example{Index: s.First + i*s.Count/n}
			e.Value = table.Value(Position{split, e.Index}.read(set, &e.photo))
			if m.Fitted != "" {
				Position{split, e.Index}.readHeldOut(set, m.Fitted, &e.heldOut)
			}
			examples = append(examples, e)
		}
	}
	return examples, set.Err()
}

// Prediction is a class with its probability.
type Prediction struct {
	Name        string
	Probability float64
}

// Sample is an example with the network's answer.
type Sample struct {
	Image  image.Image
	Name   string
	Input  []float32  // of the network
	Truth  string     // the names of its classes, or its values
	Answer Prediction // if multi-label, Name lists the labels, and Probability is that of the least probable
	// Numbers are neither right nor wrong, and have no probability.
	Right, Wrong bool
}

// Samples classifies examples of the set that the network was trained on.
func (t *Network) Samples(pool *kernels.Pool, examples []Example) ([]Sample, error) {
	preparation, err := t.preparation()
	if err != nil {
		return nil, err
	}
	var samples []Sample
	pass, size, classes := t.inference(t.Net, pool), preparation.Len(), t.Net.Classes()
	for some := range slices.Chunk(examples, SamplesAtOnce) {
		inputs, scores := make([]float32, len(some)*size), make([]float32, len(some)*classes)
		for i, e := range some {
			h := e.heldOut
			if h.Fit == "" || h.Fit != core.FitOf(preparation) {
				h = core.HeldOut{Photo: e.photo}
			}
			core.PrepareHeldOut(preparation, h, inputs[i*size:][:size])
		}
		pass.Scores(inputs, scores)
		for i, e := range some {
			s := graderOf(t.Kind()).sample(t, e.Value, scores[i*classes:][:classes])
			s.Image, s.Input = imageOf(e.photo, sampleSide), inputs[i*size:][:size]
			s.Name = fmt.Sprint(cmp.Or(text.If(t.Recipe.Data.Test == 0, "training"), "test"), " example ", e.Index)
			samples = append(samples, s)
		}
	}
	return samples, nil
}

func (t *Network) classSample(truth, predicted []int32, probability float64) Sample {
	right := slices.Equal(predicted, truth)
	return Sample{Truth: t.Names(truth), Answer: Prediction{t.Names(predicted), probability}, Right: right, Wrong: !right}
}

// imageOf draws three channels in colour, and otherwise the first one in grey. It reduces a photo
// whose longer side is more than most pixels.
func imageOf(p core.Photo, most int) image.Image {
	side := max(p.Height, p.Width, most)
	h, w := max(1, p.Height*most/side), max(1, p.Width*most/side)
	var values []float32
	for _, v := range core.Resize(p.Pixels, len(p.Pixels)/(p.Height*p.Width), p.Height, p.Width, h, w) {
		values = append(values, float32(v))
	}
	return picture.Map(values, h, w, 0, 255)
}
