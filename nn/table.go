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

// checkChannelCounts returns an error if t does not fit a convolution.
func (t Table) checkChannelCounts(in, out int) error {
	if len(t) != in {
		return fmt.Errorf("its table has %d rows for %d channels of the input", len(t), in)
	}
	for c, row := range t {
		if len(row) != out || strings.Trim(row, "X.") != "" {
			return fmt.Errorf("row %d of its table is %q: want an X or a dot for each of %d outputs", c, row, out)
		}
	}
	for o := range out {
		if t.countInputs(o) == 0 {
			return fmt.Errorf("output %d sees no channel: give its column of the table an X", o)
		}
	}
	return nil
}

// isConnected reports whether output o sees channel c.
func (t Table) isConnected(o, c int) bool { return t[c][o] == 'X' }

// countInputs returns how many channels output o sees, outputs how many outputs see channel c.
func (t Table) countInputs(o int) (n int) {
	for c := range t {
		if t.isConnected(o, c) {
			n++
		}
	}
	return n
}

func (t Table) countOutputs(c int) int { return strings.Count(t[c], "X") }

// sparseConnections are the connected kernels, in the order of outputs and then of channels.
// Only these are parameters. The arithmetic also uses the others, which are 0.
type sparseConnections struct {
	connectedKernelIndices []int // output · channels + channel
	weightsPerKernel       int   // weights per kernel
	numDenseWeights        int   // weights of all kernels

	denseWeights, denseGrad []float32 // of all kernels, from their first use on
}

// buildConnections returns the connections for kernels of a size, and their initial values.
func (t Table) buildConnections(out, size int, i Init) (*sparseConnections, initializer) {
	c := &sparseConnections{weightsPerKernel: size, numDenseWeights: out * len(t) * size}
	weights, outputs := initializer{valuesPerBlock: size}, make([]int, len(t))
	for channel := range t {
		outputs[channel] = t.countOutputs(channel)
	}
	for o := range out {
		inputs := t.countInputs(o)
		for channel := range t {
			if t.isConnected(o, channel) {
				w, _ := i.initializersFor(inputs*size, outputs[channel]*size)
				weights.distribution, weights.blockScales = w.distribution, append(weights.blockScales, w.scale)
				c.connectedKernelIndices = append(c.connectedKernelIndices, o*len(t)+channel)
			}
		}
	}
	return c, weights
}

// expandToDense returns the weights of all kernels.
func (c *sparseConnections) expandToDense(connected []float32) []float32 {
	if c.denseWeights == nil {
		c.denseWeights = make([]float32, c.numDenseWeights)
	}
	for i, k := range c.connectedKernelIndices {
		copy(c.denseWeights[k*c.weightsPerKernel:][:c.weightsPerKernel], connected[i*c.weightsPerKernel:])
	}
	return c.denseWeights
}

// gatherConnectedGrad copies the gradients of the connected kernels from c.grad.
func (c *sparseConnections) gatherConnectedGrad(connected []float32) {
	for i, k := range c.connectedKernelIndices {
		copy(connected[i*c.weightsPerKernel:][:c.weightsPerKernel], c.denseGrad[k*c.weightsPerKernel:])
	}
}

// memoryBytes returns the memory of the kernels, 0 without a table.
func (c *sparseConnections) memoryBytes() int {
	if c == nil {
		return 0
	}
	return 2 * bytesPerFloat * c.numDenseWeights
}
