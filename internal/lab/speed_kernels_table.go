package lab

import (
	"fmt"
	"io"
	"strings"

	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// KernelsTable prints each result when it is ready, since the measurement takes long. So the
// widths of its columns follow from the list of layers.
type KernelsTable struct {
	w       io.Writer
	widths  map[string]labelWidths // by model
	section string                 // the model of the last row, or "" after a network
}

// labels are the cells of a row before its figures.
type (
	labels      [3]string
	labelWidths [3]int
)

var labelHeadings = labels{"LAYER", "SHAPE", "ALGORITHM"}

// NewKernelsTable returns a table for the layers that o selects.
func NewKernelsTable(w io.Writer, o KernelOptions) (*KernelsTable, error) {
	layers, err := Layers(o.Model, o.Batch)
	k := &KernelsTable{w: w, widths: map[string]labelWidths{}}
	for _, l := range layers {
		widths := k.widths[l.Model]
		for i, cell := range (labels{l.Name, l.Shape(), l.ChosenAlgorithm(o)}) {
			widths[i] = max(widths[i], layout.Width(cell), len(labelHeadings[i]))
		}
		k.widths[l.Model] = widths
	}
	return k, err
}

// figuresWidth is the width of a row behind its labels.
const figuresWidth = 7 + 3*17

// row returns a row of the current section. Without room, its figures get a line of their own.
func (k *KernelsTable) row(cells labels, pack string, directions ...[2]string) string {
	line := ""
	for i, width := range k.widths[k.section] {
		line += fmt.Sprintf("%-*s  ", width, cells[i])
	}
	if room := layout.Room(k.w); layout.Width(line)+figuresWidth > room {
		line = layout.Lines(strings.Join(cells[:], "  ")+"\n", room)
	}
	line += fmt.Sprintf("%7s", pack)
	for _, d := range directions {
		line += fmt.Sprintf(" %9s %6s", d[0], d[1])
	}
	return line + "\n"
}

// Peak prints the machine's limits.
func (k *KernelsTable) Peak(p Peak) error {
	clock := text.If(p.GHz > 0, fmt.Sprintf(" at %.2f GHz", p.GHz))
	memory := text.If(p.BytesPerSecond > 0, fmt.Sprintf("memory: %.1f GB/s, reading %s\n", p.BytesPerSecond/1e9, host.Bytes(MemoryBytes)))
	_, err := fmt.Fprintf(k.w, "peak of %s, %d threads: %.1f GFLOP/s%s\npeak with int16: %.1f GOP/s\n%sTimes are in ms. LIMIT is the share reached of A, arithmetic, or M, memory.\n",
		p.Implementation, p.Threads, p.GFLOPS, clock, p.IntegerGOPS, memory)
	return err
}

// Layer prints a row, after a heading if it is its model's first.
func (k *KernelsTable) Layer(l LayerResult) error {
	lines := ""
	if k.section != l.Model {
		k.section = l.Model
		lines = fmt.Sprintf("\n%s, batch %d\n", l.Model, l.Batch) +
			k.row(labelHeadings, "PACK", [2]string{"FORWARD", "LIMIT"}, [2]string{"DATA", "LIMIT"}, [2]string{"WEIGHTS", "LIMIT"})
	}
	_, err := fmt.Fprint(layout.Raw(k.w), lines, k.row(labels{l.Name, l.Shape(), l.Algorithm}, fmt.Sprintf("%.3f", 1000*l.PackSeconds),
		rateCells(l.Forward), rateCells(l.BackwardData), rateCells(l.BackwardWeights)))
	return err
}

// Network prints the result of a whole model.
func (k *KernelsTable) Network(n NetworkResult) error {
	gap := text.If(k.section != "", "\n")
	k.section = ""
	_, err := fmt.Fprintf(k.w, "%s%s, batch %d: forward pass in %.3f ms, %.1f GFLOP/s\nAt their limits, its layers would train %s images/s.\n",
		gap, n.Model, n.Batch, 1000*n.Forward.Seconds, n.Forward.GFLOPS, text.Significant(n.TrainingLimit))
	return err
}

func rateCells(r KernelRate) [2]string {
	if r.Limit == nil {
		return [2]string{"-", "-"}
	}
	return [2]string{fmt.Sprintf("%.3f", 1000*r.Seconds), fmt.Sprintf("%.0f%% %s", 100*r.Limit.Share, strings.ToUpper(r.Limit.Bound[:1]))}
}
