package picture

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

func TestEveryValueCountsInATrace(t *testing.T) {
	const n = 1 << 17
	var trace Trace
	for i := range n {
		value := 1.0
		if i == 77_777 {
			value += n
		}
		trace.Add(float64(i), 0, value)
	}
	line, sum := trace.Curve(false, 0).Line, 0.0
	for _, p := range line {
		sum += p.Y
	}
	if len(line) != 256 || sum != 2*256 {
		t.Errorf("%d points with a sum of %g, want 256 with a mean of 2", len(line), sum)
	}
	spike := func(p Point) bool { return p.Y == n+1 && math.Abs(p.X-77_777) <= 256 }
	if !slices.ContainsFunc(trace.Curve(false, 20).Band, spike) {
		t.Error("the band of the smoothed curve lacks the spike")
	}
}

func TestChartsOfAnyValues(t *testing.T) {
	for _, values := range [][]float64{
		{0}, {5, 5}, {0, 1e-30, 3e38}, {-1, 1}, {2.302585, 2.302586}, {1, math.NaN(), math.Inf(1), 1e300, 2},
	} {
		var trace Trace
		for i, v := range values {
			trace.Add(float64(i), 0, v)
		}
		for _, scale := range []Scale{Linear, Logarithmic, Automatic} {
			c := NewChart([]Curve{{}, trace.Curve(false, 0)}, scale)
			text, ticks := fmt.Sprint(c), len(c.YTicks)
			if strings.Contains(text, "NaN") || strings.Contains(text, "Inf") || ticks < 2 || ticks > 8 || c.Strokes[0].Run != 1 {
				t.Errorf("%v on scale %d: %s", values, scale, text)
			}
		}
	}
}

func TestALogarithmicChart(t *testing.T) {
	c := NewChart([]Curve{{Line: []Point{{0, 100}, {1, 1}, {2, 0.01}}}}, Automatic)
	const want = "0,3.7 50,50 100,96.3[{96.3 0.01} {73.1 0.1} {50 1} {26.9 10} {3.7 100}]"
	if got := fmt.Sprint(c.Strokes[0].Line.String(), c.YTicks); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestADivergedRunLeavesRoomForTheOthers(t *testing.T) {
	healthy := Curve{Line: Path{{1, 2.3}, {2, 0.9}, {3, 0.3}}}
	for _, peak := range []float64{12, 50, 1e4, 1e30} {
		c := NewChart([]Curve{healthy, {Line: Path{{1, 2.3}, {2, peak}, {3, math.NaN()}}}}, Automatic)
		if line := c.Strokes[0].Line; line[2].Y-line[0].Y < 40 {
			t.Errorf("beside a loss of %g the healthy curve has the places %v", peak, line)
		}
		if top := c.YTicks[len(c.YTicks)-1]; (top == Tick{0, "≥20"}) != (peak > 20) {
			t.Errorf("a loss of %g: the top tick is %v", peak, top)
		}
	}
	if c := NewChart([]Curve{{Line: Path{{1, 2.3}, {2, 1e30}}}}, Automatic); c.Strokes[0].Line[1].Y == 0 {
		t.Errorf("the only curve is cut off: %v", c)
	}
}

func TestTinyErrorsFillTheirAxis(t *testing.T) {
	line := NewChart([]Curve{{Line: Path{{1, 4e-12}, {2, 1e-12}}}}, Automatic).Strokes[0].Line
	if height := line[1].Y - line[0].Y; height < 90 {
		t.Errorf("the curve takes %v %% of the height", height)
	}
}
