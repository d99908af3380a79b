package nn

import (
	"slices"
	"testing"

	"convoy/digest"
)

// without returns the network with some rewrites switched off.
func (n *Net) without(off ...*graphRewrite) *Net {
	plain := *n
	plain.enabledGraphRewrites = slices.DeleteFunc(slices.Clone(n.enabledGraphRewrites), func(r *graphRewrite) bool { return slices.Contains(off, r) })
	return &plain
}

// fires reports whether a rewrite changes the network's plan for a purpose.
func (n *Net) fires(r *graphRewrite, p planMode) bool {
	plan := n.Plan()
	operators := map[planMode][]Operator{forTraining: plan.Training, forInference: plan.Inference}
	return slices.ContainsFunc(operators[p], func(o Operator) bool { return slices.Contains(o.Rewrites, r.name) })
}

// results returns the digest of what the network computes for a purpose: a gradient with its loss
// and an evaluation's scores, or the scores and features of an Inference.
func results(t *testing.T, net *Net, p planMode) digest.Gradient {
	params, b := initial(net), batchOf(net, 3, 2)
	for i, v := range uniform(len(params), 8) {
		params[i] += float32(v / 8)
	}
	scores := make([]float32, 3*net.Classes())
	if p == forInference {
		f := net.NewInference(params, Views{})
		r, features := f.NewRun(pool(t, 1)), make([]float32, 3*f.FeatureLen())
		r.Scores(b.Images, scores)
		r.Features(b.Images, features)
		return digest.OfGradient(append(scores, features...), digest.Sums{})
	}
	pass, grad := net.NewPass(pool(t, 1)), make([]float32, len(params))
	sums := pass.Gradient(params, b, grad)
	pass.Examine(params, b.Images, nil, nil, scores)
	return digest.OfGradient(append(grad, scores...), digest.Sums(sums))
}

// rewritten returns small networks in which all rewrites fire. A new rewrite that fires in none of
// them needs one more.
func rewritten(t *testing.T) map[string]*Net {
	unit := func(out, kernel, groups int) Chain {
		return Chain{Conv{Out: out, Kernel: kernel, Pad: kernel / 2, Groups: groups, NoBias: true}, BatchNorm{}}
	}
	layer := Block{Chain{BatchNorm{}, ReLU{}, unit(17, 1, 1), ReLU{}, Conv{Out: 5, Kernel: 3, Pad: 1}}}
	ghost := Chain{unit(10, 1, 1), ReLU{}, DenseBlock{Chain{Block{Chain{unit(10, 3, 10), ReLU{}}}}}}
	head := Chain{GlobalAvgPool{}, Linear{Out: 3}}
	gated, _ := gatedNet(t, StochasticDepth{Rate: 0.3})
	frozen, err := build(t, modern, Shape{3, 8, 8}).Freeze("0", "1", "3.0", "3.1")
	if err != nil {
		t.Fatal(err)
	}
	ghosts := build(t, Chain{ghost, Residual{Layers: Chain{ghost, ghost}}, head}, Shape{8, 6, 5})
	frozenGhosts, err := ghosts.Freeze("0", "1", "3", "4.0", "4.1")
	if err != nil {
		t.Fatal(err)
	}
	return map[string]*Net{
		"algorithms":   build(t, algorithms, Shape{3, 19, 21}),
		"narrow":       build(t, narrow, Shape{3, 19, 21}),
		"modern":       build(t, modern, Shape{3, 8, 8}),
		"frozen":       frozen,
		"gated":        gated,
		"integers":     pointwiseNet(t, true, "..c"),
		"dense":        build(t, Chain{DenseBlock{Chain{layer, layer}}, BatchNorm{}, ReLU{}, head}, Shape{8, 6, 5}),
		"ghost":        ghosts,
		"frozen ghost": frozenGhosts,
		"norm last":    build(t, Chain{Conv{Out: 20, Kernel: 1}, ReLU{}, BatchNorm{}, head}, Shape{2, 38, 37}),
		"whole":        build(t, Chain{Conv{Out: 20, Kernel: 3}, GELU{}, Conv{Out: 9, Kernel: 4}, ReLU{}, Linear{Out: 5}}, Shape{3, 6, 6}),
		"same padding": build(t, Chain{unit(16, 1, 1), SiLU{}, Pad{Bottom: 1, Right: 1}, Conv{Out: 16, Kernel: 3, Stride: 2, Groups: 16}, BatchNorm{}, head}, Shape{2, 8, 6}),
		"plain pool":   build(t, Chain{Conv{Out: 64, Kernel: 1}, ReLU{}, MaxPool{Kernel: 3}, head}, Shape{1, 52, 52}),
		"pooled stem":  build(t, Chain{Conv{Out: 75, Kernel: 2}, ReLU{}, MaxPool{Kernel: 2}, head}, Shape{1, 40, 48}),
		"large maps":   build(t, Chain{unit(64, 3, 1), ReLU{}, MaxPool{Kernel: 4}, head}, Shape{1, 52, 52}),
	}
}

// TestRewritesAndBits switches off each rewrite, and then all that claim to decide no bits. In the
// networks where it fires, a rewrite must change no digest, or at least one if it claims to.
func TestRewritesAndBits(t *testing.T) {
	nets := rewritten(t)
	neutral := slices.DeleteFunc(slices.Clone(allRewrites), func(r *graphRewrite) bool { return r.changesRounding })
	for use, p := range map[string]planMode{"training": forTraining, "inference": forInference} {
		fired, changed := map[*graphRewrite]bool{}, map[*graphRewrite][]string{}
		for name, net := range nets {
			want := results(t, net, p)
			if results(t, net.without(neutral...), p) != want {
				t.Errorf("%s of %s: the digest differs without all rewrites that decide no bits", use, name)
			}
			for _, r := range allRewrites {
				if !net.fires(r, p) {
					continue
				}
				fired[r] = true
				if results(t, net.without(r), p) != want {
					changed[r] = append(changed[r], name)
				}
			}
		}
		for _, r := range allRewrites {
			if applies := r.modes&p != 0; fired[r] != applies {
				t.Errorf("%s: %s fires: %v, want %v", use, r.name, fired[r], applies)
			}
			if fired[r] && r.changesRounding != (len(changed[r]) > 0) {
				t.Errorf("%s: %s has changesRounding %v, and changes the digests of %q", use, r.name, r.changesRounding, changed[r])
			}
		}
	}
}

func TestRewritesThatDecideBitsComeFirst(t *testing.T) {
	for i, r := range allRewrites {
		if r.changesRounding && (r.modes != forTrainingAndInference || i > 0 && !allRewrites[i-1].changesRounding) {
			t.Errorf("%s decides bits: apply it for training and inference, before all rewrites that do not", r.name)
		}
	}
}
