package main

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"convoy/internal/formats/picture"
	"convoy/internal/lab"
)

// wholeJobPlot is the chart of the scaling guide, from the top of the repository.
const wholeJobPlot = "docs/images/scaling.svg"

// writeWholeJobPlot draws the speed-up of eight machines against their bandwidth.
func (f folder) writeWholeJobPlot() error {
	svg, err := f.wholeJobChart()
	if err != nil {
		return err
	}
	return os.WriteFile(wholeJobPlot, svg, 0o644)
}

// wholeJobChart returns an SVG picture with one line for full gradients, and one for low-rank gradients. It
// leaves out the variants that have not been measured.
func (f folder) wholeJobChart() ([]byte, error) {
	records, err := f.records(wholeJobPart())
	if err != nil {
		return nil, err
	}
	rows := rowsOf(wholeJobPart(), records)
	byBandwidth := slices.SortedStableFunc(slices.Values(variants()), func(a, b variant) int { return cmp.Compare(a.link, b.link) })
	full := picture.Series{Name: "full gradients"}
	lowRank := picture.Series{Name: strings.Trim(variant{rank: wholeJobRank}.gradients(), "`")}
	for _, v := range byBandwidth {
		i := slices.IndexFunc(rows, func(r row) bool { return slices.Equal(r.Labels, v.newRow().Labels) })
		if i < 0 || len(speedUps(rows[i])) == 0 {
			continue
		}
		line, turns := &full, speedUps(rows[i])
		if v.rank > 0 {
			line = &lowRank
		}
		line.Points = append(line.Points, picture.Point{X: float64(v.link) / 1e6, Y: lab.Median(turns)})
		line.Low, line.High = append(line.Low, slices.Min(turns)), append(line.High, slices.Max(turns))
	}
	return picture.Scaling{
		Title:  "Fine-tuning ResNet-18 on eight machines",
		Lines:  []string{"The computation is simulated; the network traffic is real.", "The whole job on 4,000 photos, from submission to model."},
		Unit:   "bandwidth of each link, Mbit/s",
		Panels: []picture.Panel{{Title: "speed-up over train on one machine", Series: []picture.Series{lowRank, full}}},
	}.Encode("svg")
}
