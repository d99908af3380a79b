package benchcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/lab"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/nn"
)

const layerTimesHelp = `--layer-times adds the CPU time of each operator, which is a layer or several
fused ones. It is measured on one core, so it includes no waiting for other
threads. An operator that runs inside its neighbour's loop counts for that one.`

func layerTimesFlag(c *cobra.Command, on *bool) {
	c.Flags().BoolVar(on, "layer-times", false, "also show the time of each layer, after fusion")
}

// printLayerTimes prints nothing for nil.
func printLayerTimes(w io.Writer, t *lab.LayerTimes, batch int) error {
	if t == nil {
		return nil
	}
	ms := func(seconds float64) string { return text.If(seconds > 0, fmt.Sprintf("%.3f", 1000*seconds)) }
	share := func(seconds float64) string {
		return text.If(seconds > 0, fmt.Sprintf("%.1f%%", 100*seconds/t.Seconds))
	}
	shape := func(d [3]int) string { return nn.Shape{C: d[0], H: d[1], W: d[2]}.String() }
	rows := [][]string{{"LAYER", "OPERATOR", "INPUT", "OUTPUT", "ALGORITHM", "MACS", "SHARE", "FORWARD", "BACKWARD"}}
	for _, o := range t.Operators {
		layers := append([]string{cmp.Or(o.FirstLayer, o.Types[0])}, o.Types[1:]...)
		rows = append(rows, []string{
			o.Layers[0], strings.Join(layers, " + "), shape(o.Input), shape(o.Output), strings.Join(slices.Compact(slices.Clone(o.Algorithms)), ", "),
			text.Grouped(o.MACs), share(o.Forward + o.Backward), ms(o.Forward), ms(o.Backward),
		})
	}
	if !slices.ContainsFunc(t.Operators, func(o lab.OperatorTime) bool { return o.Backward > 0 }) {
		for i, row := range rows {
			rows[i] = row[:len(row)-1]
		}
	}
	other := [][]string{{"OTHER WORK", "SHARE", "TIME"}}
	for _, name := range slices.Sorted(maps.Keys(t.Other)) {
		other = append(other, []string{name, share(t.Other[name]), ms(t.Other[name])})
	}
	out := cli.Printer{To: w}
	out.Printf("\nCPU time for a batch of %d in ms, %.3f in total\n\n", batch, 1000*t.Seconds)
	out.Table(layout.Table{Wrapped: []string{"OPERATOR"}, Second: "MACS"}, rows)
	out.Printf("\n")
	out.Table(layout.Table{}, other)
	return out.Err
}
