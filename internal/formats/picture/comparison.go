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
		fitAxes(p, []Scale{Automatic, Automatic, Linear}[k])
	}
	return row(format, append(legend{names}, columns...), panels...)
}

// fitAxes fits the axes of a panel to its curves, which go by step or epoch.
func fitAxes(p *plot.Plot, scale Scale) {
	a := fitAxis(p.Y.Min, p.Y.Max, scale)
	p.X.Tick.Marker = ticks{whole: true}
	p.Y.Min, p.Y.Max, p.Y.Tick.Marker = a.low, a.high, plot.ConstantTicks(a.ticks())
	if a.log {
		p.Y.Scale = plot.LogScale{}
	}
}
