package onnx

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/internal/numeric/novelty"
	"convoy/internal/target"
	"convoy/job"
	"convoy/nn"
)

// structure is what a test reads from a graph.
type structure struct {
	outputs []string
	ops     map[string]int
	known   map[string]bool // the values; true if a node or an output takes it
}

// walk fails if a value is defined twice, or taken before it is defined.
func (s *structure) walk(t *testing.T, graph message, top bool) {
	define := func(name message) {
		if _, twice := s.known[string(name)]; twice {
			t.Errorf("%s is defined twice", name)
		}
		s.known[string(name)] = false
	}
	take := func(name message) {
		if _, defined := s.known[string(name)]; !defined {
			t.Errorf("%s is not defined", name)
		}
		s.known[string(name)] = true
	}
	fields := func(m message, field int) (all []message) {
		if err := m.each(func(f int, content message) error {
			if f == field {
				all = append(all, content)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		return all
	}
	const valueName, attributeGraph = 1, 6
	for _, in := range fields(graph, graphInput) {
		define(fields(in, valueName)[0])
	}
	for _, tensor := range fields(graph, graphInitializer) {
		define(fields(tensor, tensorName)[0])
	}
	for _, node := range fields(graph, graphNode) {
		for _, name := range fields(node, nodeInput) {
			take(name)
		}
		for _, attribute := range fields(node, nodeAttribute) {
			for _, branch := range fields(attribute, attributeGraph) {
				s.walk(t, branch, false)
			}
		}
		define(fields(node, nodeOutput)[0])
		s.ops[string(fields(node, nodeOp)[0])]++
	}
	for _, out := range fields(graph, graphOutput) {
		name := fields(out, valueName)[0]
		if take(name); top {
			s.outputs = append(s.outputs, string(name))
		}
	}
}

func summaryOf(features int) card.Calibration {
	s := new(novelty.Summary)
	s.Add(slices.Repeat([]float32{1}, features))
	return card.Calibration{Temperature: 2, Summary: s, MaxDistance: 0.5}
}

// withPreprocessing exports a small network. Its card has a crop of 6×6 pixels until change is called.
func withPreprocessing(t *testing.T, change func(*card.Card)) (file []byte, params []float32, read func(*File) ([]float32, error), err error) {
	c := &card.Card{Outputs: 2, Input: card.Whole(job.Input{Height: 6, Width: 6, Fit: job.FitCrop, CropPct: 0.8}, []float64{0.4, 0.5, 0.6}, []float64{1, 2, 3})}
	change(c)
	height, width := c.Input.Size()
	model := nn.Chain{nn.Conv{Out: 60, Kernel: 1}, nn.Flatten{}, nn.Linear{Out: 2}}
	_, net, params := encoded(t, model, nn.Shape{C: c.Input.Channels, H: height, W: width})
	file, err = EncodeWithPreprocessing(model, net, params, c, map[string]string{"key": "value"})
	return file, params, func(f *File) ([]float32, error) { return f.Params(model, net) }, err
}

// TestGraphFollowsTheCard also pins the files. If they change on purpose, run
// test/bench/torch/interop_graph.py, which checks their results.
func TestGraphFollowsTheCard(t *testing.T) {
	const want = "5310b6516274cb1bcb60d72eff64114504feb412949561cc7832248ecf29c7e1"
	var all []byte
	for _, c := range []struct {
		name    string
		change  func(*card.Card)
		outputs string
		ops     map[string]int
		omits   string
	}{
		{"crop", func(*card.Card) {}, "probabilities", map[string]int{"If": 1, "Softmax": 1, "Where": 0, "Mod": 2}, ""},
		{"bicubic", func(c *card.Card) { c.Input.Filter, c.Input.Rounding = job.FilterBicubic, job.RoundDown }, "probabilities", map[string]int{"Where": 2, "Mod": 0}, ""},
		{"oblong", func(c *card.Card) { c.Input.Width = 4 }, "probabilities", map[string]int{"Round": 2}, ""},
		{"bars", func(c *card.Card) { c.Input.Fit, c.Input.Order = job.FitBorder, job.OrderBGR }, "probabilities", map[string]int{"Where": 1, "Gather": 3}, ""},
		{"squash", func(c *card.Card) { c.Input.Fit, c.Input.Pad = job.FitSquash, 2 }, "probabilities", map[string]int{"Pad": 1}, ""},
		{"stored", func(c *card.Card) { c.Input.Stored = [2]int{3, 4} }, "probabilities", map[string]int{"Slice": 4}, ""},
		{"centre", func(c *card.Card) { c.Input.Reduce, c.Input.Centre = card.ReductionTo(8), [2]int{4, 4} }, "probabilities", map[string]int{"Slice": 6}, `,"reduce"`},
		{"digits", func(c *card.Card) {
			c.Input.Channels, c.Input.Mean, c.Input.Std = 1, []float64{0}, []float64{1}
			c.Input.WidthFirst, c.Input.Figure.Box = true, 4
		}, "probabilities", map[string]int{"If": 0, "Slice": 2}, `,"figure"`},
		{"views", func(c *card.Card) { c.Input.Views = card.Views{Flip: true, Shift: 1} }, "probabilities", map[string]int{"Gather": 2 + 2*6, "Concat": 1}, ""},
		{"threshold", func(c *card.Card) { c.Positive, c.Thresholds = new(0), []float32{-1, 0} }, "probabilities labels calibrated_probabilities", map[string]int{"Softmax": 2}, ""},
		{"regression", func(c *card.Card) { c.Scales = []target.Scale{{Mean: 5, Std: 2}, {Std: 1}} }, "values", map[string]int{"Softmax": 0}, ""},
		{"multi-label", func(c *card.Card) { c.Several, c.Thresholds = true, []float32{1, -1} }, "probabilities labels", map[string]int{"Sigmoid": 1, "Softmax": 0}, ""},
		{"hashed features", func(c *card.Card) { c.Calibration = summaryOf(60 * 6 * 6) }, "probabilities unfamiliar", map[string]int{"TopK": 1, "Pad": 1}, ""},
		{"few features", func(c *card.Card) { c.Input.Height, c.Input.Width, c.Calibration = 1, 1, summaryOf(60) }, "probabilities unfamiliar", map[string]int{"TopK": 1, "Pad": 0}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			file, params, read, err := withPreprocessing(t, c.change)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, file...)
			var graph message
			if err := message(file).pick(map[int]*message{modelGraph: &graph}); err != nil {
				t.Fatal(err)
			}
			s := structure{ops: map[string]int{}, known: map[string]bool{}}
			s.walk(t, graph, true)
			for name, taken := range s.known {
				if !taken {
					t.Errorf("nothing takes %s, of which ONNX Runtime may warn", name)
				}
			}
			image := message{}.bytes(graphInput, valueProto("image", uint8Type, free("height"), free("width"), fixed(3)))
			if got := strings.Join(s.outputs, " "); got != c.outputs || !bytes.Contains(graph, image) {
				t.Errorf("the outputs are %s, want %s from an image of any size", got, c.outputs)
			}
			for op, want := range c.ops {
				if s.ops[op] != want {
					t.Errorf("%d nodes are %s, want %d", s.ops[op], op, want)
				}
			}
			f, err := Decode(file)
			if err != nil || !Is(file) || f.Meta["key"] != "value" || !strings.HasSuffix(f.Meta[GraphKey], `"omits":["orient","background"`+c.omits+"]}") {
				t.Fatalf("the file has %+v, %v", f.Meta, err)
			}
			if got, err := read(f); err != nil || !slices.Equal(got, params) {
				t.Errorf("other parameters are read back: %v", err)
			}
		})
	}
	if got := digest.Of(all).String(); got != want {
		t.Errorf("the files have the digest %s, want %s", got, want)
	}
}

func TestGraphRefusesWhatDoesNotFit(t *testing.T) {
	for want, change := range map[string]func(*card.Card){
		"takes 4 channels":  func(c *card.Card) { c.Input.Channels = 4 },
		"is for 7 features": func(c *card.Card) { c.Calibration = summaryOf(7) },
	} {
		if _, _, _, err := withPreprocessing(t, change); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
