package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"convoy/gradient"
	"convoy/internal/lab"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/nn"
)

func gradientsPart() part {
	return part{
		name: "gradients", measure: gradients, subjects: []string{"resnet18", "resnet50", "dinov2-small"},
		columns: append(labels("weights", "of"),
			scientific("Convoy float32", fp32), scientific("PyTorch float32", "float32"), scientific("Convoy mixed", mixed), scientific("PyTorch bfloat16", autocast.name),
			ratio("bfloat16 ÷ mixed", autocast.name, mixed)),
	}
}

// scientific is a column for a single figure that may be far below 1.
func scientific(heading, name string) column {
	return column{heading, func(r row) string { return fmt.Sprintf("%.1e", lab.Median(r.Figures[name])) }}
}

// gradients compares the gradients of a few photos with PyTorch's in float64.
func gradients(ctx context.Context, m *machine, model string) ([]row, error) {
	c, err := m.cache()
	if err != nil {
		return nil, err
	}
	if err := pinned(ctx, pyTorch("gradients.py", "--model", model, "--weights", published[model], c.dir)...).Run(); err != nil {
		return nil, fmt.Errorf("gradients.py: %w", err)
	}
	dir, files := filepath.Join(c.dir, model+"-gradients"), map[string]loaded{}
	for _, name := range []string{"weights", "float64", "float32", autocast.name} {
		if files[name], err = load(filepath.Join(dir, name+".safetensors"), model); err != nil {
			return nil, err
		}
	}
	raw, err := os.ReadFile(filepath.Join(dir, "images.f32"))
	images, failed := floats.Decode(raw)
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	rows := []row{newRow(published[model], "the whole gradient"), newRow("", "the median tensor"), newRow("", "the worst tensor")}
	for _, both := range [][2]string{{fp32, "float32"}, {mixed, autocast.name}} {
		ours, theirs := both[0], both[1]
		net, err := files["weights"].net(ours)
		if err != nil {
			return nil, err
		}
		for name, got := range map[string][]float32{ours: gradientOf(net, files["weights"].Params, images), theirs: files[theirs].Params} {
			whole, each := relativeErrors(net.Tensors(), got, files["float64"].Params)
			for i, e := range []float64{whole, lab.Median(each), slices.Max(each)} {
				rows[i].add(name, e)
			}
		}
	}
	return rows, nil
}

// gradientOf returns the gradient of the summed loss of one micro-batch. Image i has the label i.
func gradientOf(net *nn.Net, params, images []float32) []float32 {
	pool := kernels.NewPool(cores)
	defer pool.Close()
	b := nn.Batch{Images: images, Cuts: []int{0, len(images) / net.Input().Len()}}
	for i := range b.Cuts[1] {
		b.Labels = append(b.Labels, int32(i))
	}
	sum := make([]float32, len(params))
	net.NewPass(pool).Gradient(params, b, sum)
	return sum
}

// relativeErrors returns ‖got − want‖ ÷ ‖want‖ for all trained tensors together, and for each. The
// list leaves out the tensors whose gradient is zero but for rounding, such as the bias of attention's keys.
func relativeErrors(tensors []nn.Tensor, got, want []float32) (whole float64, each []float64) {
	var offs, sizes []float64 // squared
	var allOff, allSize float64
	for _, t := range tensors {
		if t.Role == gradient.Statistic {
			continue
		}
		var off, size float64
		for i := t.Offset; i < t.Offset+t.Len; i++ {
			w, d := float64(want[i]), float64(got[i])-float64(want[i])
			off, size = off+d*d, size+w*w
		}
		offs, sizes = append(offs, off), append(sizes, size)
		allOff, allSize = allOff+off, allSize+size
	}
	zero := 1e-18 * lab.Median(sizes)
	for i, size := range sizes {
		if size > zero {
			each = append(each, math.Sqrt(offs[i]/size))
		}
	}
	return math.Sqrt(allOff / allSize), each
}
