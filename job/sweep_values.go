package job

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
)

// parameter is a key of a job with the values that a sweep tries.
type parameter struct {
	path       string
	at         sweepNode
	values     []ast.Node // of a list, or of a range with steps
	low, high  float64    // of a range
	log, whole bool
	steps      int
}

// key returns the same path for model and model.name.
func (p parameter) key() string { return cmp.Or(shorthands[p.path], p.path) }

func (p *parameter) readList(values []ast.Node) error {
	if len(values) == 0 {
		return p.at.errorf("%s has no values: list some, or leave it out", p.path)
	}
	seen := map[string]bool{}
	for i, text := range texts(values) {
		if seen[text] {
			return sweepNode{p.at.source, values[i]}.errorf("%s has the value %s twice: remove one, and write fractions with a dot", p.path, clip(text))
		}
		seen[text] = true
	}
	p.values = values
	return nil
}

func (p *parameter) readRange() error {
	takes := func(v float64) bool { return lookup(p.path).set(&File{}, p.number(v)) == nil }
	if !takes(1) {
		return p.at.errorf("%s is not a number, so it has no range: list its values in brackets", p.path)
	}
	p.whole, p.low, p.high = !takes(0.5), math.NaN(), math.NaN()
	err := p.at.each(p.path, func(name string, key, value sweepNode) error {
		options := p.options()
		if !slices.ContainsFunc(options, func(o option) bool { return o.Name == name }) {
			return key.errorf("unknown key %q: a range has min, max, log and steps; write a list as %s: [A, B]", clip(name), p.path)
		}
		return setOption(options, p.path+".", name, key, value)
	})
	switch {
	case err != nil:
		return err
	case cmp.Compare(p.low, p.high) >= 0 || math.IsNaN(p.low):
		return p.at.errorf("the range of %s needs a min and a larger max", p.path)
	case p.log && p.low <= 0:
		return p.at.errorf("the range of %s has log: true, so it needs a min above 0", p.path)
	}
	p.divide(p.steps)
	return nil
}

// options lists the keys of a range.
func (p *parameter) options() []option {
	return []option{
		optionOf(Key{"min", "number", "required", "Lower bound of a range."}, &p.low, p.bound),
		optionOf(Key{"max", "number", "required", "Upper bound of a range."}, &p.high, p.bound),
		optionOf(Key{"log", trueOrFalse, "false", "Uses a logarithmic scale for the range."}, &p.log, truth),
		wholeOption("steps", &p.steps, 2, MaxTrials, "none", "Number of evenly spaced values. A grid search needs it, except for whole numbers without log."),
	}
}

func (p parameter) bound(path string, n ast.Node) (float64, error) {
	if p.whole {
		v, err := wholeNumber(path, n)
		return float64(v), err
	}
	v, err := realNumber(path, n)
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(short(v), 64)
}

// divide gives a range n evenly spaced values, or fewer if some round to the same one.
func (p *parameter) divide(n int) {
	if n == 0 {
		return
	}
	all := []float64{p.low}
	for i := 1; i < n-1; i++ {
		all = append(all, p.round(p.between(p.low, p.high, float64(i)/float64(n-1))))
	}
	p.values = lists.Map(slices.Compact(append(all, p.high)), p.number)
}

// between returns the number at a share of the way from low to high.
func (p parameter) between(low, high, share float64) float64 {
	if p.log {
		return float64(low * fmath.Exp(float64(share*fmath.Log(high/low))))
	}
	return low + float64(share*(high-low))
}

// round rounds to a whole number or to three digits. A narrow range gets more digits.
func (p parameter) round(v float64) float64 {
	if p.whole {
		return min(max(math.Round(v), p.low), p.high)
	}
	digits := 3
	for span := 10 * (p.high - p.low); span < max(p.high, -p.low); span *= 10 {
		digits++
	}
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64) // it reads all finite numbers
	return min(max(v, p.low), p.high)
}

// number returns a value as if the file had it in place of the range.
func (p parameter) number(v float64) ast.Node {
	text := strconv.FormatFloat(v, 'g', -1, 64)
	if p.whole {
		text = fmt.Sprint(int(v))
	}
	return ast.Float(token.New(text, text, p.at.node.GetToken().Position))
}

func (p parameter) draw(random rng.Stream) ast.Node {
	if len(p.values) > 0 {
		return p.values[random.Intn(len(p.values))]
	}
	margin := 0.0
	if p.whole { // else min and max would come half as often
		margin = 0.5
	}
	return p.number(p.round(p.between(p.low-margin, p.high+margin, random.Float64())))
}

// grid returns all combinations of values. The last parameter changes fastest.
func (s *search) grid() ([][]ast.Node, error) {
	points := [][]ast.Node{nil}
	for _, p := range s.parameters {
		if len(p.values) == 0 && p.whole && !p.log {
			p.divide(min(int(p.high-p.low), MaxTrials) + 1)
		}
		if len(p.values) == 0 {
			return nil, p.at.errorf("a grid needs the number of values of %s: give the range steps, or give sweep.trials for random draws", p.path)
		}
		if len(points)*len(p.values) > MaxTrials {
			return nil, p.at.errorf("with %s the grid has more than %d trials: take fewer values, or give sweep.trials for random draws", p.path, MaxTrials)
		}
		var longer [][]ast.Node
		for _, point := range points {
			for _, v := range p.values {
				longer = append(longer, append(slices.Clone(point), v))
			}
		}
		points = longer
	}
	return points, nil
}

// draws returns random combinations without repetitions. More trials begin with the same ones.
func (s *search) draws() (points [][]ast.Node, err error) {
	seen := map[string]bool{}
	for i := range uint64(30 * (s.trials + 10)) {
		point := make([]ast.Node, len(s.parameters))
		for j, p := range s.parameters {
			point[j] = p.draw(rng.At(s.seed, rng.Sweep, i, uint64(j)))
		}
		if text := strings.Join(texts(point), "\n"); !seen[text] {
			seen[text], points = true, append(points, point)
		}
		if len(points) == s.trials {
			return points, nil
		}
	}
	return nil, s.at["trials"].errorf("sweep.trials %d: the draws give only %d different ones: take fewer trials, or more values", s.trials, len(points))
}

func texts(nodes []ast.Node) []string {
	return lists.Map(nodes, oneLine)
}

// oneLine writes a value in YAML's flow style.
func oneLine(n ast.Node) string {
	if list, ok := n.(*ast.SequenceNode); ok {
		return "[" + strings.Join(texts(list.Values), ", ") + "]"
	}
	if entries, ok := entriesOf(n); ok {
		all := lists.Map(entries, func(e *ast.MappingValueNode) string { return oneLine(e.Key) + ": " + oneLine(e.Value) })
		return "{" + strings.Join(all, ", ") + "}"
	}
	text := n.GetToken().Value
	if text == "" || !printable(text) || strings.ContainsAny(text, ",:#[]{}") {
		return strconv.Quote(text)
	}
	return text
}
