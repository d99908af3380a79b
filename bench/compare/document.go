package main

import (
	"fmt"

	"convoy/bench"
	"convoy/bench/report"
)

// writePage writes the tables of all raw files that exist.
func (s settings) writePage() error {
	return report.WritePage(s.page, "Convoy and PyTorch on "+s.name, []report.Part{
		{Name: "steps", Heading: "Training step", Table: s.stepsTable},
		{Name: "train", Heading: "Training in one process", Table: s.trainTable},
		{Name: "layers", Heading: "Layers", Table: s.layersTables},
		{Name: "errors", Heading: "Rounding error", Table: s.errorsTable},
	})
}

func (s settings) stepsTable(origins *report.Table) (string, error) {
	t := &report.Table{Head: []string{"training step", "batch", "Convoy, images/s", "PyTorch NCHW", "PyTorch NHWC", "PyTorch compiled", "ratio to the best", "to reach", "Convoy, GFLOP/s"}}
	for _, m := range subjects {
		var f stepsFile
		found, err := report.ReadRaw(s.path("steps", m.model), &f)
		if err != nil {
			return "", err
		}
		if !found {
			continue
		}
		origins.From("steps of "+m.model, f.Origin, f.Others)
		compiled := "-"
		if rates := f.rates("compiled"); len(rates) > 0 {
			compiled = report.Spread(rates, 4)
		}
		ours := report.Each(f.Ours, func(r bench.StepResult) float64 { return r.ImagesPerSec })
		gflops := report.Each(f.Ours, func(r bench.StepResult) float64 { return r.GFLOPS })
		t.Add(m.title, fmt.Sprint(f.Batch), report.Spread(ours, 4), report.Spread(f.rates("nchw"), 4), report.Spread(f.rates("nhwc"), 4), compiled,
			"**"+report.Spread(report.Ratios(ours, f.best()), 3)+"**", fmt.Sprintf("%.1f", m.want), fmt.Sprintf("%.0f", report.Median(gflops)))
	}
	return t.String(), nil
}

func (s settings) errorsTable(origins *report.Table) (string, error) {
	var f errorsFile
	found, err := report.ReadRaw(s.path("errors", ""), &f)
	if err != nil {
		return "", err
	}
	t := &report.Table{Head: []string{"layer", "shape", "algorithm", "direction", "Convoy", "PyTorch NCHW", "PyTorch NHWC", "ratio to the smaller", "to NHWC"}}
	if found {
		origins.From("rounding errors", f.Origin, nil)
	}
	for _, c := range f.Cases {
		for _, d := range []struct {
			name string
			pick func(directions) float64
		}{
			{"forward", func(d directions) float64 { return d.Forward }},
			{"data", func(d directions) float64 { return d.BackwardData }},
			{"weights", func(d directions) float64 { return d.BackwardWeights }},
		} {
			ours, nchw, nhwc := d.pick(c.Ours), d.pick(c.Torch["nchw"]), d.pick(c.Torch["nhwc"])
			row := []string{c.Case, c.Shape, c.Algorithm, d.name, report.Number(ours*1e7, 3), report.Number(nchw*1e7, 3), "", fmt.Sprintf("**%.2f**", ours/nchw), ""}
			if nhwc > 0 { // a matrix product has no layout
				row[6], row[7], row[8] = report.Number(nhwc*1e7, 3), fmt.Sprintf("**%.2f**", ours/min(nchw, nhwc)), fmt.Sprintf("%.2f", ours/nhwc)
			}
			t.Add(row...)
		}
	}
	return t.String(), nil
}
