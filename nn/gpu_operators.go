package nn

import (
	"errors"
	"fmt"
	"slices"

	"convoy/kernels/gpu"
)

// errNoGPUKernels begins the reason why a network cannot run on a GPU.
var errNoGPUKernels = errors.New("there are no GPU kernels")

// cpuOnlyRewrites lists the graph rewrites that fuse operators for the CPU's caches. They change neither a
// result nor the number of nodes, so a Cut means the same without them.
var cpuOnlyRewrites = []*graphRewrite{&shareDenseBlockBatchNormStats, &fuseNormsAndGatesIntoConv, &fuseStemConvPool}

// buildOperators builds the network's operators for training and evaluation, and replaces the operator of
// each layer with one that runs on the GPU.
func (g *gpuPass) buildOperators(n *Net) (ops *opChain, err error) {
	if n.options.Mixed {
		return nil, fmt.Errorf("%w for mixed precision, in which all wide layers multiply int16", errNoGPUKernels)
	}
	plain := *n
	plain.enabledGraphRewrites = slices.DeleteFunc(slices.Clone(n.enabledGraphRewrites), func(r *graphRewrite) bool { return slices.Contains(cpuOnlyRewrites, r) })
	ops = plain.buildOptimisedOps(forTraining)
	ops.shareFrozenActivationBuffers()
	ops.walkChains(func(c *opChain) {
		for _, node := range c.nodes {
			if op := g.operatorFor(node); op != nil {
				node.op = op
			} else if err == nil {
				err = missingKernelsError(node)
			}
		}
	})
	return ops, err
}

func missingKernelsError(node *opNode) error {
	layer := node.layerSummaries[0]
	if _, narrow := node.op.(*imagePerLaneConvsOp); narrow {
		return fmt.Errorf("%w for the narrow first convolutions of networks as small as LeNet", errNoGPUKernels)
	}
	return fmt.Errorf("%w for layer %s (%s)", errNoGPUKernels, layer.Name, layer.Layer)
}

// operatorFor returns the operator that computes a node on the GPU, or nil if there is none.
//
// A GPU's operator embeds the CPU's, and so has the same settings, traits and epilogue. It must override
// forward and backward, and prepareWeights if the CPU's operator has that. Its feature maps and the results
// of runContext.paramGrad are device slices. runContext.params is in the CPU's memory, and gpuPass.param
// returns the GPU's copy.
func (g *gpuPass) operatorFor(node *opNode) operator {
	switch op := node.op.(type) {
	case *opChain, *residualOp, stochasticDepthResidualOp, *concatBranchesOp, *denseNetBlockOp, *auxiliaryClassifierOp, flattenOp:
		// These only move values or run other operators.
		return op
	case *convOp:
		if conv, ok := newGPUConvOp(g, op); ok {
			if folded, ok := node.forwardOnlyOp.(*convBatchNormOp); ok {
				node.forwardOnlyOp = newGPUConvBatchNormOp(folded, conv)
			}
			return conv
		}
	case *int16ConvOp:
		if conv, ok := newGPUConvOp(g, op.floatConv); ok {
			return gpuInt16ConvOp{op, conv, gpu.NewIntegerConvolution(conv.geometry)}
		}
	case *linearOp:
		return newGPULinearOp(g, op)
	case *fullInputConvOp:
		return gpuFullInputConvOp{op, newGPULinearOp(g, &op.linearOp)}
	case *batchNormOp:
		return newGPUBatchNormOp(g, op)
	case *batchOrGroupNormOp:
		return newGPUBatchOrGroupNormOp(g, op)
	case *layerScaleOp:
		return newGPULayerScaleOp(g, op)
	case *activationOp:
		return gpuActivationOp{op, g}
	case *constantScaleOp:
		return newGPUConstantScaleOp(g, op)
	case *dropoutOp:
		return &gpuDropoutOp{dropoutOp: op, g: g}
	case *structuredDropoutOp:
		return newGPUStructuredDropoutOp(g, op)
	case *squeezeExciteOp:
		return newGPUSqueezeExciteOp(g, op)
	case *maxPoolOp:
		return gpuMaxPoolOp{op, g.stream}
	case *avgPoolOp:
		return gpuAvgPoolOp{op, g.stream}
	case *zeroPadShortcutOp:
		return gpuZeroPadShortcutOp{op, g.stream}
	case *lrnOp:
		if gpu.SupportsLRN(op.settings) {
			return gpuLRNOp{op, g.stream}
		}
	case *layerNormOp:
		return newGPULayerNormOp(g, op)
	case *positionEmbeddingOp:
		return newGPUPositionEmbeddingOp(g, op)
	case *attentionOp:
		return newGPUAttentionOp(g, op)
	case *standardizedLinearOp:
		return newGPUStandardizedLinearOp(g, op)
	case *classAndMeanTokenOp:
		return gpuClassAndMeanTokenOp{op, g.stream}
	}
	return nil
}
