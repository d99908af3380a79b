// Package nn builds convolutional neural networks (CNNs) out of layers and
// computes their loss and gradient.
//
// A layer is a stateless description (Conv, Linear, MaxPool, …). Chain puts
// layers one after another, and Branches puts chains side by side. Build binds
// the layers to the shape of an input and returns a Net. All parameters of a
// Net are in one flat vector, with PyTorch's names and order. A gradient is a
// vector with the same layout, so a worker sends the result of the backward
// pass without copying it. Input images are NCHW. Inside the network, feature
// maps are NHWC, and are converted once at each end. Package kernels chooses an
// algorithm for each convolution by its shape.
//
// Each layer builds an unfused operator, and each operator is a node of an
// opChain. One ordered list of graph rewrites then fuses operators, for
// training and for inference. The rewritten operators with their buffers are
// the network's execution plan, which `coordinator model summary --plan`
// prints.
//
// Pass runs the forward and backward passes. It sums gradients and losses in
// the fixed binary reduction tree of micro-batches (package tree). The result
// is deterministic: it is bit-identical on any machine, for any number of
// goroutines, and however the subtrees are divided among callers. A Pass
// allocates nothing once its buffers have grown to the largest batch.
//
// Inference runs only the forward pass, with fixed parameters. Its scores are
// bit-identical to those of an evaluation with a Pass.
//
// The design (a list of layers, one allocation for all parameters) follows
// llm.c and torch.nn.Sequential.
//
// # Where to start reading
//
//	nn.go          Layer, Net and Build
//	operator.go    the operator interface, which computes a layer
//	op_builder.go  building operators, and allocating their parameters
//	chain.go       running operators in sequence, and planning their buffers
//	plan.go        the list of graph rewrites; each rewrite is a file plan_*.go
//	pass.go        Batch and Pass: training
//	run_context.go the state that all operators share during a pass
//	teams.go       dividing a batch among teams of threads
//	inference.go   Inference and Run: prediction
//	device.go      computing on a GPU instead, which the files gpu*.go implement
//	spec.go        how job files describe layers
//
// Each type of layer has one file with its settings, its job-file schema, its
// arithmetic, and an example that the gradient test runs. Add the schema of a
// new layer to layerSchemas in spec.go. Other programs define their own layers
// with Custom.
//
// # Implementation notes
//
// Inference shares buffers and packed weights, and fuses more layers than
// training. But a rewrite that changes rounding applies to evaluation too.
// plan_int16.go implements `precision: int16`, which quantises fewer
// convolutions than mixed precision does. plan_fold_pad.go saves depthwise
// convolutions the copy for asymmetric padding.
//
// Teams of threads compute different blocks (aligned ranges of micro-batches)
// of a batch, as workers do. Each block reads all weights and needs its own
// gradient buffer, so networks with many weights get few teams. A gradient that
// is streamed to other machines has one block for each team. Each layer's
// gradient is then sent as soon as the slowest team has finished that layer.
package nn
