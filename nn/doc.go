// Package nn builds convolutional neural networks (CNNs) out of layers and
// computes their loss and gradient.
//
// A layer is a stateless description (Conv, Linear, MaxPool, …); Chain puts
// layers one after another and Branches puts chains side by side. Build binds
// them to the shape of an input and puts all parameters into one flat vector, with
// PyTorch's names and order. A gradient is a vector with the same layout, so nothing is
// copied between backward and the network. Images are [C][H][W]. Inside, feature maps
// are NHWC, converted once at each end. The kernels choose an algorithm for each
// convolution by its shape.
//
// Each layer binds to a plain operator (operator.go). One ordered list of rewrites (plan.go)
// then fuses operators, for training and for inference; each rewrite is a file plan_*.go.
// `coordinator model summary --plan` prints the result.
//
// Pass adds up gradients and losses in the fixed tree of micro-batches (package tree).
// The result is deterministic: it is bit-identical on any machine, for any number of
// goroutines, and however the nodes of the tree are divided among callers. It allocates
// nothing once its buffers have grown to the largest batch.
//
// Inference runs only the forward pass, with fixed parameters. Its scores are bit-identical
// to those of an evaluation.
//
// A layer is one file: its settings, how a job file writes them, its arithmetic, and an
// example that the gradient test runs. A new one adds its line to forms in spec.go.
// Other programs write layers of their own as Custom.
//
// The design (a list of layers, one allocation for all parameters) follows llm.c and
// torch.nn.Sequential.
//
// # Implementation notes
//
// Inference shares buffers and packed weights, and fuses more layers. But a rewrite that decides
// bits applies to evaluation too. plan_int16.go has `precision: int16`, which covers fewer products
// than mixed precision. plan_fold_pad.go spares depthwise layers the copy for uneven padding.
//
// Teams of threads take nodes of the tree, as workers do (teams.go). Each node reads all weights
// and costs a gradient, so networks with many weights get few teams. A gradient that travels over a
// link has one node for each team, and leaves as the slowest team passes each layer.
package nn
