package nn

import (
	"fmt"
	"strings"
)

// Table says which channels of its input each output of a convolution sees: row c
// has an X for each output that sees channel c and a dot for the others, as table
// I of LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", 1998, is printed.
type Table []string

// MarshalText writes the rows with slashes between them, as a job file does.
func (t Table) MarshalText() ([]byte, error) { return []byte(strings.Join(t, "/")), nil }

// UnmarshalText reads what MarshalText writes. An empty text means no table.
func (t *Table) UnmarshalText(text []byte) error {
	*t = nil
	if len(text) > 0 {
		*t = strings.Split(string(text), "/")
	}
	return nil
}

// checkRows returns an error unless each row has a sign for each output.
func (t Table) checkRows(out int) error {
	for _, row := range t {
		if len(row) != out || strings.Trim(row, "X.") != "" {
			return fmt.Errorf("%.40q: want rows of %d characters, X or a dot for each output, with slashes between them", strings.Join(t, "/"), out)
		}
	}
	return nil
}

// check returns an error if t does not fit a convolution.
func (t Table) check(in, out int) error {
	if len(t) != in {
		return fmt.Errorf("its table has %d rows for %d channels of the input", len(t), in)
	}
	for c, row := range t {
		if len(row) != out || strings.Trim(row, "X.") != "" {
			return fmt.Errorf("row %d of its table is %q: want an X or a dot for each of %d outputs", c, row, out)
		}
	}
	for o := range out {
		if t.inputs(o) == 0 {
			return fmt.Errorf("output %d sees no channel: give its column of the table an X", o)
		}
	}
	return nil
}

// sees reports whether output o sees channel c.
func (t Table) sees(o, c int) bool { return t[c][o] == 'X' }

// inputs returns how many channels output o sees, outputs how many outputs see channel c.
func (t Table) inputs(o int) (n int) {
	for c := range t {
		if t.sees(o, c) {
			n++
		}
	}
	return n
}

func (t Table) outputs(c int) int { return strings.Count(t[c], "X") }

// connections are the connected kernels, in the order of outputs and then of channels.
// Only these are parameters. The arithmetic also uses the others, which are 0.
type connections struct {
	kernels []int // output · channels + channel
	size    int   // weights per kernel
	all     int   // weights of all kernels

	weights, grad []float32 // of all kernels, from their first use on
}

// connect returns the connections for kernels of a size, and their initial values.
func (t Table) connect(out, size int, i Init) (*connections, initializer) {
	c := &connections{size: size, all: out * len(t) * size}
	weights, outputs := initializer{block: size}, make([]int, len(t))
	for channel := range t {
		outputs[channel] = t.outputs(channel)
	}
	for o := range out {
		inputs := t.inputs(o)
		for channel := range t {
			if t.sees(o, channel) {
				w, _ := i.of(inputs*size, outputs[channel]*size)
				weights.distribution, weights.scales = w.distribution, append(weights.scales, w.scale)
				c.kernels = append(c.kernels, o*len(t)+channel)
			}
		}
	}
	return c, weights
}

// expand returns the weights of all kernels.
func (c *connections) expand(connected []float32) []float32 {
	if c.weights == nil {
		c.weights = make([]float32, c.all)
	}
	for i, k := range c.kernels {
		copy(c.weights[k*c.size:][:c.size], connected[i*c.size:])
	}
	return c.weights
}

// gather copies the gradients of the connected kernels from c.grad.
func (c *connections) gather(connected []float32) {
	for i, k := range c.kernels {
		copy(connected[i*c.size:][:c.size], c.grad[k*c.size:])
	}
}

// bytes returns the memory of the kernels, 0 without a table.
func (c *connections) bytes() int {
	if c == nil {
		return 0
	}
	return 2 * floatBytes * c.all
}
