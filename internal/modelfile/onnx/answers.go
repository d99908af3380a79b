package onnx

import (
	"fmt"
	"math"

	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/numeric/novelty"
	"convoy/internal/target"
)

// answers adds the outputs for one image, as package infer computes them: "probabilities" [classes] or
// "values" [targets], "labels" [classes] if the model has thresholds, and the scalar "unfamiliar" if
// its calibration has a summary. logits and features have a row for each view.
func (g *graph) answers(c *card.Card, logits, features value, weights []float32) error {
	mean := func(x value) value {
		x.name = g.op("Reshape", g.op("MatMul", g.vectorOf(weights, 1, len(weights)), x.name), g.indices(x.C))
		return x
	}
	d, logits := c.Decoder(), mean(logits)
	target.Choose(c.Kind(), g.oneClass, g.severalLabels, g.numbers)(d, logits)
	if c.Calibration.Summary != nil {
		if err := g.unfamiliar(c.Calibration, features, mean); err != nil {
			return err
		}
	}
	if ShiftsProbabilities(d) {
		g.softmax("calibrated_probabilities", logits, d)
	}
	return nil
}

// ShiftsProbabilities reports whether the output "probabilities" of a graph with preprocessing includes a threshold.
func ShiftsProbabilities(d target.Decoder) bool {
	return d.Kind.Has(target.Ranking) && d.Shifts() != nil
}

// unfamiliar adds the output of that name. mean averages the views.
func (g *graph) unfamiliar(c card.Calibration, features value, mean func(value) value) error {
	summary := c.Summary
	if features.Len() != summary.Features { // the head slides over maps
		features.name, features.H, features.W = g.op("GlobalAveragePool", g.maps(features).name), 1, 1
		features.layout = ofMaps
	}
	if features.Len() != summary.Features {
		return fmt.Errorf("the calibration is for %d features, but the network has %d: run `coordinator model calibrate` on its run again", summary.Features, features.Len())
	}
	// A distance that is not a number is unfamiliar too.
	familiar := g.op("LessOrEqual", g.distance(mean(g.vector(features)).name, summary), g.scalar(c.MaxDistance))
	g.output("unfamiliar", g.op("Not", familiar), boolType)
	return nil
}

// oneClass shifts the probabilities of a model with a threshold, because programs take the most probable class.
// Such a model's own probabilities are then in "calibrated_probabilities", which comes last.
func (g *graph) oneClass(d target.Decoder, logits value) {
	g.softmax("probabilities", g.shifted(logits, d), d)
	g.decision(d, logits, fixed(logits.C))
}

func (g *graph) softmax(name string, logits value, d target.Decoder) {
	g.output(name, g.op("Softmax", g.cooled(logits, float32(d.Temperature)).name), float32Type, fixed(logits.C))
}

func (g *graph) severalLabels(d target.Decoder, logits value) {
	thresholds := make([]float32, logits.C)
	copy(thresholds, d.Thresholds)
	g.output("probabilities", g.op("Sigmoid", g.cooled(logits, float32(d.Temperature)).name), float32Type, fixed(logits.C))
	g.output("labels", g.op("Greater", logits.name, g.vectorOf(thresholds, logits.C)), boolType, fixed(logits.C))
}

func (g *graph) numbers(d target.Decoder, scores value) {
	g.output("values", g.restored(scores, d.Scales).name, float32Type, fixed(scores.C))
}

// restored is target.Scale.Restore in float32.
func (g *graph) restored(scores value, scales []target.Scale) value {
	stds := lists.Map(scales, func(s target.Scale) float32 { return float32(s.Applied().Std) })
	means := lists.Map(scales, func(s target.Scale) float32 { return float32(s.Applied().Mean) })
	return g.apply("Add", g.apply("Mul", scores, g.vectorOf(stds, scores.C)), g.vectorOf(means, scores.C))
}

// decision adds the output "labels" if a model of two classes has a threshold. It is true for the class
// that leads after the thresholds are subtracted.
func (g *graph) decision(d target.Decoder, logits value, sides ...message) {
	if d.Thresholds == nil || !card.Binary(d.Kind, logits.C) {
		return
	}
	const belowZero = -0x1p-126 // the first class wins a tie
	leads := g.op("MatMul", g.op("Sub", logits.name, g.vectorOf(d.Thresholds, 2)), g.vectorOf([]float32{1, -1, -1, 1}, 2, 2))
	g.output("labels", g.op("Greater", leads, g.vectorOf([]float32{belowZero, 0}, 2)), boolType, sides...)
}

func (g *graph) output(name, x string, elements int, sides ...message) {
	g.body = g.body.bytes(graphNode, nodeProto("Identity", name, []string{x}, nil)).bytes(graphOutput, valueProto(name, elements, sides...))
}

// distance is novelty.Summary.Distance.
func (g *graph) distance(features string, s *novelty.Summary) string {
	all, dropped := s.Bytes(), integer("keepdims", 0)
	width := len(all) / s.Len()
	if s.Features > width {
		folds := (s.Features + width - 1) / width
		signs := make([]float32, s.Features)
		for i := range signs {
			signs[i] = 1
			if novelty.Negated(i) {
				signs[i] = -1
			}
		}
		features = g.op("Pad", g.op("Mul", features, g.vectorOf(signs, s.Features)), g.indices(0, folds*width-s.Features))
		features = g.opWith(dropped, "ReduceSum", g.op("Reshape", features, g.indices(folds, width)), g.indices(0))
	}
	const tiny = 1e-30 // features that are all 0 stay so
	largest := g.op("Max", g.op("ReduceMax", g.op("Abs", features)), g.scalar(tiny))
	quantised := g.op("Round", g.op("Mul", g.op("Div", features, largest), g.scalar(math.MaxInt8)))

	stored := g.name("prototypes")
	g.body = g.body.bytes(graphInitializer, tensorProto(stored, int8Type, []int{s.Len(), width}, all))
	prototypes := g.cast(stored, float32Type)
	squares := g.op("Mul", g.node("ReduceSumSquare", value{name: prototypes}, nil, integers("axes", 1), dropped).name, g.op("ReduceSumSquare", quantised))
	dots := g.opWith(dropped, "ReduceSum", g.op("Mul", prototypes, quantised), g.indices(1))
	cosines := g.op("Div", dots, g.op("Sqrt", g.op("Max", squares, g.scalar(1))))

	count, nearest := g.indices(min(novelty.Neighbours, s.Len())), g.name("TopK")
	g.body = g.body.bytes(graphNode, nodeProto("TopK", nearest, []string{cosines, count}, nil).text(nodeOutput, nearest+"_indices"))
	return g.op("Sub", g.scalar(1), g.opWith(dropped, "ReduceMean", nearest))
}
