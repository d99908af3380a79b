package inspect

import (
	"context"
	"fmt"
	"image"
	"slices"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/formats/picture"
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
	Index, Class int
	photo        data.Photo
}

// ChooseExamples returns test examples from all over a set, always the same ones. It calls get for
// at most four shards, and for none if the set is built in.
func ChooseExamples(ctx context.Context, m data.Manifest, get func(context.Context, digest.Sum) ([]byte, error)) ([]Example, error) {
	set, err := lazily(m, 0, func(sha digest.Sum) ([]byte, error) { return get(ctx, sha) }) // one shard at a time
	if err != nil {
		return nil, err
	}
	if m.Builtin() {
		set = data.Digits()
	}
	shards := slices.DeleteFunc(slices.Clone(m.Shards), func(s data.Shard) bool { return s.Split != data.Test })
	var examples []Example
	used := min(len(shards), sampleShards)
	for k := range used {
		s := shards[k*len(shards)/used]
		n := min(s.Count, (MaxSamples-len(examples))/(used-k))
		for i := range n {
			e := Example{Index: s.First + i*s.Count/n}
			e.Class = photosOf(set.Test, m).Photo(e.Index, &e.photo)
			examples = append(examples, e)
		}
	}
	return examples, set.Err()
}

// Sample is an example with the network's answer.
type Sample struct {
	Image  image.Image
	Input  *Image
	Truth  string // the name of its class
	Answer Prediction
	Right  bool
}

// Samples classifies examples of the set that the network was trained on.
func (t *Trained) Samples(pool *kernels.Pool, examples []Example) ([]Sample, error) {
	preparation, err := t.preparation()
	if err != nil {
		return nil, err
	}
	var samples []Sample
	for some := range slices.Chunk(examples, SamplesAtOnce) {
		var inputs []*Image
		for _, e := range some {
			input := &Image{Path: fmt.Sprint("test example ", e.Index), Input: make([]float32, preparation.Len())}
			preparation.Photo(e.photo, input.Input)
			inputs = append(inputs, input)
		}
		for i, answers := range t.Predict(pool, inputs, 1) {
			e := some[i]
			samples = append(samples, Sample{t.imageOf(e), inputs[i], t.names[e.Class], answers[0], answers[0].Class == e.Class})
		}
	}
	return samples, nil
}

// imageOf draws three channels in colour, and otherwise the first one in grey.
func (t *Trained) imageOf(e Example) image.Image {
	d := e.photo
	side := max(d.Height, d.Width, sampleSide)
	h, w := max(1, d.Height*sampleSide/side), max(1, d.Width*sampleSide/side)
	var values []float32
	for _, v := range data.Resize(d.Pixels, t.Recipe.Data.Channels, d.Height, d.Width, h, w) {
		values = append(values, float32(v))
	}
	return picture.Map(values, h, w, 0, 255)
}
