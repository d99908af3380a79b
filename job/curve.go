package job

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/lists"
	"convoy/internal/notice"
)

// A Curve is a sequence of numbers from 0 to 1, which are called its points. It is stored in pieces
// {count, v₀, …, vₖ}. Point ⌊j·(count−1)/k⌋ of a piece is vⱼ, and the others lie on the polynomial
// through those. So one value is a constant, two are a line, and nine follow a cosine to six digits.
// The last point also stands for all later ones.
type Curve [][]float32

const (
	maxPiecePoints = 1 << 24 // which a float32 counts exactly
	maxPieceValues = 9       // a higher degree would magnify the values' rounding
	maxCurvePieces = 8192
)

// at returns a point of a curve that is not empty.
func (c Curve) at(point int) float64 {
	for _, piece := range c {
		count := int(piece[0])
		if point < count {
			return min(max(interpolate(piece[1:], count, point), 0), 1)
		}
		point -= count
	}
	last := c[len(c)-1]
	return float64(last[len(last)-1])
}

// interpolate evaluates a piece by Lagrange's formula.
func interpolate(values []float32, count, point int) (sum float64) {
	place := func(j int) int { return j * (count - 1) / (len(values) - 1) }
	for j, v := range values {
		term := float64(v)
		for other := range values {
			if other != j {
				term *= float64(point-place(other)) / float64(place(j)-place(other))
			}
		}
		sum += float64(term)
	}
	return sum
}

func (c Curve) points() (n int) {
	for _, piece := range c {
		n += int(piece[0])
	}
	return n
}

// String returns the curve as a job file has it.
func (c Curve) String() string {
	pieces := lists.Map(c, func(piece []float32) string { return "[" + strings.Join(lists.Map(piece, short), ", ") + "]" })
	return "[" + strings.Join(pieces, ", ") + "]"
}

var shareOfPeak = bounds{func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1"}

func (c Curve) check(path string, b bounds) error {
	if len(c) > maxCurvePieces {
		return fmt.Errorf("%s has %d pieces: at most %d", path, len(c), maxCurvePieces)
	}
	for i, piece := range c {
		values := len(piece) - 1
		switch {
		case values < 1 || values > maxPieceValues:
			return fmt.Errorf("%s[%d]: want a count of points and 1 to %d values, such as [30, 0.1]", path, i, maxPieceValues)
		case piece[0] < float32(values) || piece[0] > maxPiecePoints || piece[0] != float32(int(piece[0])):
			return fmt.Errorf("%s[%d] counts %v points: want a whole number from %d to %d", path, i, piece[0], values, maxPiecePoints)
		case slices.ContainsFunc(piece[1:], func(v float32) bool { return !b.contain(v) }):
			return fmt.Errorf("%s[%d] has the values %v: want numbers %s", path, i, piece[1:], b.text)
		}
	}
	return nil
}

// readList reads each item of a list. An empty list and the word none give nil.
func readList[T any](path string, n ast.Node, example string, read func(string, ast.Node) (T, error)) (items []T, _ error) {
	if scalar(n) == "none" {
		return nil, nil
	}
	list, ok := n.(*ast.SequenceNode)
	if !ok {
		return nil, fmt.Errorf("%s: want a list such as %s", describe(path, n), example)
	}
	for i, value := range list.Values {
		item, err := read(fmt.Sprintf("%s[%d]", path, i), value)
		if err != nil {
			return nil, inside(value, err)
		}
		items = append(items, item)
	}
	return items, nil
}

func readCurve(path string, n ast.Node) (Curve, error) {
	return readList(path, n, "[[5, 0.2, 0.9], [30, 0.1]]", func(path string, n ast.Node) ([]float32, error) {
		return readList(path, n, "[30, 0.1]", realNumber)
	})
}

func curveKey(path string, field func(*File) *Curve, b bounds, meaning string) key {
	return listKey(path, "list of pieces", field, Curve.String, func(f *File, n ast.Node) (err error) {
		*field(f), err = readCurve(path, n)
		return err
	}, func(f *File) error { return field(f).check(path, b) }, meaning)
}

// someCurve is the tests' context for the keys of curves.
const someCurve = "schedule={type: curve, curve: [[3, 1, 0.5]]}"

// point returns the point of the curves for a batch, which is counted as by Sequence.BatchesBefore.
// Each epoch passes over the same number of points, however many batches it has.
func (r Recipe) point(batch int) int {
	points, batches := max(1, r.Schedule.PointsPerEpoch), r.Sequence().BatchesPerEpoch()
	return batch/batches*points + batch%batches*points/batches
}

// checkCurves checks the curves against the job's other keys. It returns the key that is wrong.
func (f File) checkCurves() (key string, err error) {
	s, o := f.Schedule, f.Optimizer
	momenta := len(s.Momentum) > 0 || slices.ContainsFunc(f.ParameterGroups, func(g ParameterGroup) bool { return len(g.Momentum) > 0 })
	several := momenta || slices.ContainsFunc(f.ParameterGroups, func(g ParameterGroup) bool { return len(g.Curve) > 0 })
	if s.Type != ScheduleCurve {
		if several || len(s.Curve) > 0 || s.PointsPerEpoch > 1 {
			return "schedule.type", fmt.Errorf("curves and schedule.points_per_epoch are for schedule.type curve, not %s: change the type or leave them out", s.Type)
		}
		return "", nil
	}
	switch name := o.kind().name; {
	case len(s.Curve) == 0:
		return "schedule.type", errors.New("schedule.type curve: give schedule.curve, such as [[30, 1], [30, 0.1]]")
	case len(f.Stages) > 0:
		return "schedule.type", errors.New("a curve covers the whole job, but each stage restarts the schedule: set stages to none")
	case several && f.LocalSteps > 1:
		return "local_steps", errors.New("local steps follow only schedule.curve, and no curve of the momentum or of a parameter group: leave out local_steps")
	case !momenta:
	case name == OptimizerMuon || name == OptimizerNAdam:
		return "optimizer.type", fmt.Errorf("the momentum of %s cannot follow a curve: leave that curve out", name)
	case o.kind().lacks("beta1") && o.Momentum == 0:
		return "optimizer.momentum", errors.New("a curve of the momentum needs an optimizer with a momentum or a beta1: set one, or leave that curve out")
	}
	return "", nil
}

// leaveCurves drops all curves after an override has chosen another type of schedule.
func (f *File) leaveCurves(former Schedule) {
	if former.Type != ScheduleCurve || f.Schedule.Type == ScheduleCurve {
		return
	}
	f.Schedule.Curve, f.Schedule.Momentum, f.Schedule.PointsPerEpoch = nil, nil, 0
	f.ParameterGroups = slices.Clone(f.ParameterGroups)
	for i := range f.ParameterGroups {
		f.ParameterGroups[i].Curve, f.ParameterGroups[i].Momentum = nil, nil
	}
}

// shortCurve warns if the job outlasts its curve, as when it is resumed with more epochs.
func (f File) shortCurve() notice.List {
	s := f.Schedule
	epochs := ceilDiv(s.Curve.points(), max(1, s.PointsPerEpoch))
	if s.Curve.points() <= 1 || epochs >= f.Epochs { // one point is meant as a constant
		return nil
	}
	last := s.peak(f.Optimizer.LR, f.Batch) * s.Curve.at(s.Curve.points())
	return notice.List{notice.Cautionf("short_curve", "schedule.curve ends with epoch %d of %d, so the later epochs keep its last rate, %.3g", epochs, f.Epochs, last).
		Advise("--schedule and --lr choose others")}
}
