package main

import (
	"context"
	"strings"
)

// roundingErrors are the relative errors of a layer's three results, by direction.
type roundingErrors map[string]float64

var directions = []string{"forward", "backward_data", "backward_weights"}

func roundingPart() part {
	p := part{name: "rounding", measure: rounding, subjects: []string{"layers"}, columns: labels("layer", "algorithm")}
	for _, d := range directions {
		p.columns = append(p.columns, column{strings.ReplaceAll(d, "_", " "), func(r row) string {
			return spread(r.Figures[d]) + " / " + spread(r.Figures["torch_"+d])
		}})
	}
	return p
}

// rounding computes the kernels' errors and PyTorch's on the same data, in units of 10⁻⁷. PyTorch's
// is that of its better layout.
func rounding(ctx context.Context, m *machine, _ string) (rows []row, err error) {
	var cases []struct {
		Shape, Algorithm string
		Ours             roundingErrors
		Torch            map[string]roundingErrors // by layout
	}
	err = inScratch(func(dir string) error {
		if err := writeCases(dir); err != nil {
			return err
		}
		_, err := call(ctx, &cases, pyTorch("kernel_error.py", dir)...)
		return err
	})
	for _, c := range cases {
		r := newRow(c.Shape, c.Algorithm)
		for _, d := range directions {
			theirs := c.Torch["nchw"][d]
			if nhwc, measured := c.Torch["nhwc"][d]; measured { // a matrix product has no layout
				theirs = min(theirs, nhwc)
			}
			r.add(d, 1e7*c.Ours[d])
			r.add("torch_"+d, 1e7*theirs)
		}
		rows = append(rows, r)
	}
	return rows, err
}
