package nn

// Concat runs parallel branches on one input and concatenates their outputs by
// channels. It is the job-file form of Branches: each element of Layers,
// usually a Block, is one branch.
type Concat struct{ Layers Chain }

func (Concat) String() string    { return "Concat" }
func (Concat) typeName() string  { return "concat" }
func (Concat) isCompositeLayer() {}

var concatSchema = newLayerSchema(Concat{Chain{Linear{Out: 2}, Block{Chain{SiLU{}, Linear{Out: 3}}}}}, Shape{3, 1, 1}, "Parallel branches, whose outputs are concatenated by channels, like torch.cat.",
	nestedLayersAttribute("layers", func(l *Concat) *Chain { return &l.Layers }, "The branches, usually blocks. Each receives the input. A slice without attributes passes it on."),
)

// Branches converts the Concat to Branches, with one chain for each of its
// layers.
func (l Concat) Branches() (all Branches) {
	for _, member := range l.Layers.flattenToNamedLayers() {
		all = append(all, Chain{member})
	}
	return all
}

func (l Concat) withDefaultInit(i Init) Layer { return Concat{l.Layers.Initialised(i)} }

func (l Concat) buildOp(b *opBuilder, in Shape) (operator, error) {
	op, err := unnumberedBranches(l.Branches()).buildOp(b, in)
	if err == nil {
		b.addToSummary(l, Info{Out: op.outShape(), Algorithm: algorithmFused})
	}
	return op, err
}
