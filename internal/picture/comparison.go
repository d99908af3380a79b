package picture

import (
	"fmt"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg/draw"
)

// Compared is one run of a comparison.
type Compared struct {
	Name   string
	Epochs []Epoch
	Best   int // the number of its best epoch
}

// Epoch has the results of one epoch.
type Epoch struct {
	Number                        int
	TrainLoss, TestLoss, Accuracy float64 // Accuracy is from 0 to 1
}

// Comparison draws the curves of runs above a table, and encodes the picture in one of Formats.
// Each column is a heading and a cell for each run. The curves go by epoch, because steps of
// different batch sizes do not compare.
func Comparison(runs []Compared, columns [][]string, format string) ([]byte, error) {
	if most := len(colours) * len(dashes); len(runs) > most {
		return nil, fmt.Errorf("%d runs cannot be told apart in one picture: name at most %d", len(runs), most)
	}
	panels := []*plot.Plot{panel("training loss", "epoch"), panel("test loss", "epoch"), panel("test accuracy, %", "epoch")}
	names := []string{"run (○ best epoch)"}
	for i, r := range runs {
		names = append(names, r.Name)
		for k, p := range panels {
			var curve, best []Point
			for _, e := range r.Epochs {
				at := Point{float64(e.Number), []float64{e.TrainLoss, e.TestLoss, 100 * e.Accuracy}[k]}
				if curve = append(curve, at); e.Number == r.Best {
					best = append(best, at)
				}
			}
			if err := addEpochs(p, curve, i); err != nil {
				return nil, fmt.Errorf("run %s: %w", r.Name, err)
			}
			p.Add(&plotter.Scatter{XYs: xys(best), GlyphStyle: draw.GlyphStyle{Color: strokeOf(i).Color, Radius: 6, Shape: draw.RingGlyph{}}})
		}
	}
	for k, p := range panels {
		fitAxes(p, k < 2)
	}
	return row(format, append(legend{names}, columns...), panels...)
}

// fitAxes leaves room for the rings. The scale becomes logarithmic if the loss of a run that
// diverges would flatten the other curves.
func fitAxes(p *plot.Plot, loss bool) {
	p.X.Tick.Marker = ticks{whole: true}
	switch y := &p.Y; {
	case loss && y.Min > 0 && y.Max > 200*y.Min:
		y.Min, y.Max, y.Scale, y.Tick.Marker = y.Min/1.5, y.Max*1.5, plot.LogScale{}, plot.LogTicks{Prec: -1}
	case y.Max > y.Min:
		room := 0.04 * (y.Max - y.Min)
		y.Min, y.Max = y.Min-room, y.Max+room
	}
}
