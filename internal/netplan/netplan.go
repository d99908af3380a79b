// Package netplan describes the operators that nn plans for a network, for `model summary --plan`
// and `bench`. It is not a part of nn's API, because the plans change from release to release.
package netplan

// Of returns the Plan of an *nn.Net. Package nn sets it.
var Of func(net any) *Plan

// A Plan has a network's operators in order, each followed by those inside it.
type Plan struct {
	Training  []Operator `json:"training"`
	Inference []Operator `json:"inference"`
	Rewrites  []Rewrite  `json:"rewrites"` // that made them, in the order in which they are applied
}

// An Operator computes one layer, or several fused ones.
type Operator struct {
	Layers     []string `json:"layer_names"`
	Types      []string `json:"layer_types"`
	Depth      int      `json:"depth"`      // how many operators it lies inside
	Algorithms []string `json:"algorithms"` // of its convolutions and linear layers
	Rewrites   []string `json:"rewrite_names"`
	Input      [3]int   `json:"input"`
	Output     [3]int   `json:"output"`
}

// A Rewrite is a rule of the planner.
type Rewrite struct {
	Name        string `json:"name"`
	Effect      string `json:"effect"`
	DecidesBits bool   `json:"decides_bits"`
}
