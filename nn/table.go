package nn

import (
	"fmt"
	"strings"
)

// A Table is a convolution's connection table, which says which input channels
// each output channel reads. Row c has one character per output channel: X if
// that output reads input channel c, and a dot otherwise. That is the format of
// table I in LeCun, Bottou, Bengio and Haffner, "Gradient-based learning
// applied to document recognition", 1998.
type Table []string

// MarshalText joins the rows of the connection table with slashes, which is the
// format in job files.
func (t Table) MarshalText() ([]byte, error) { return []byte(strings.Join(t, "/")), nil }

// UnmarshalText parses a connection table whose rows are separated by slashes.
// An empty text gives a nil table.
func (t *Table) UnmarshalText(text []byte) error {
	*t = nil
	if len(text) > 0 {
		*t = strings.Split(string(text), "/")
	}
	return nil
}

// checkRowSyntax returns an error unless each row of the connection table has
// exactly one X or dot for each output channel.
func (t Table) checkRowSyntax(outChannels int) error {
	for _, row := range t {
		if len(row) != outChannels || strings.Trim(row, "X.") != "" {
			return fmt.Errorf("%.40q: want rows of %d characters, X or a dot for each output, with slashes between them", strings.Join(t, "/"), outChannels)
		}
	}
	return nil
}

// checkChannelCounts returns an error if the connection table does not fit a
// convolution with the given numbers of input and output channels, or if it
// leaves an output channel unconnected.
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
		if t.countConnectedInputs(o) == 0 {
			return fmt.Errorf("output %d sees no channel: give its column of the table an X", o)
		}
	}
	return nil
}

// isConnected reports whether the connection table connects the input channel
// to the output channel.
func (t Table) isConnected(outChannel, inChannel int) bool { return t[inChannel][outChannel] == 'X' }

// countConnectedInputs returns the number of input channels that the connection table
// connects to outChannel.
func (t Table) countConnectedInputs(outChannel int) (n int) {
	for c := range t {
		if t.isConnected(outChannel, c) {
			n++
		}
	}
	return n
}

func (t Table) countConnectedOutputs(inChannel int) int { return strings.Count(t[inChannel], "X") }

// sparseConvConnections converts between the stored weights of a convolution with a
// connection table and a dense weight tensor. Only the kernels of connected
// channel pairs are parameters, ordered by output channel and then by input
// channel. The convolution computes with the dense tensor, in which all other
// kernels are 0.
type sparseConvConnections struct {
	// connectedKernelIndices holds the index in the dense weight tensor of each
	// connected channel pair's kernel: outChannel·numInChannels + inChannel.
	connectedKernelIndices []int
	weightsPerKernel       int
	// numDenseWeights is the size of the dense weight tensor, including the
	// kernels of unconnected channel pairs.
	numDenseWeights int

	// denseWeights and denseGrad hold the dense weight tensor and its gradient,
	// including unconnected channel pairs. They are allocated on first use.
	denseWeights, denseGrad []float32
}

// buildConnections returns the sparse weight layout of a convolution with this
// connection table, and the initializer for its weights. Each kernel is
// initialised with the fan-in and fan-out of its own channel pair.
func (t Table) buildConnections(outChannels, weightsPerKernel int, i Init) (*sparseConvConnections, initializer) {
	c := &sparseConvConnections{weightsPerKernel: weightsPerKernel, numDenseWeights: outChannels * len(t) * weightsPerKernel}
	weights, outputs := initializer{valuesPerBlock: weightsPerKernel}, make([]int, len(t))
	for channel := range t {
		outputs[channel] = t.countConnectedOutputs(channel)
	}
	for o := range outChannels {
		inputs := t.countConnectedInputs(o)
		for channel := range t {
			if t.isConnected(o, channel) {
				w, _ := i.initializersFor(inputs*weightsPerKernel, outputs[channel]*weightsPerKernel)
				weights.distribution, weights.blockScales = w.distribution, append(weights.blockScales, w.constantOrSpread)
				c.connectedKernelIndices = append(c.connectedKernelIndices, o*len(t)+channel)
			}
		}
	}
	return c, weights
}

// expandToDense scatters the kernels of the connected channel pairs into a
// dense convolution weight tensor, and returns that tensor. All other kernels
// are 0.
func (c *sparseConvConnections) expandToDense(connected []float32) []float32 {
	if c.denseWeights == nil {
		c.denseWeights = make([]float32, c.numDenseWeights)
	}
	for i, k := range c.connectedKernelIndices {
		copy(c.denseWeights[k*c.weightsPerKernel:][:c.weightsPerKernel], connected[i*c.weightsPerKernel:])
	}
	return c.denseWeights
}

// gatherConnectedGrad copies the weight gradients of the connected channel
// pairs from the dense gradient c.denseGrad into connected.
func (c *sparseConvConnections) gatherConnectedGrad(connected []float32) {
	for i, k := range c.connectedKernelIndices {
		copy(connected[i*c.weightsPerKernel:][:c.weightsPerKernel], c.denseGrad[k*c.weightsPerKernel:])
	}
}

// memoryBytes returns the size of the dense weight tensor and its gradient, in
// bytes. It returns 0 for a nil receiver, which is a convolution without a
// connection table.
func (c *sparseConvConnections) memoryBytes() int {
	if c == nil {
		return 0
	}
	return 2 * bytesPerFloat * c.numDenseWeights
}
