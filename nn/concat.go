package nn

// Concat is Branches as a job file writes it: each of Layers, usually a Block, is one branch.
type Concat struct{ Layers Chain }

func (Concat) String() string { return "Concat" }
func (Concat) kind() string   { return "concat" }
func (Concat) composite()     {}

var concatForm = newForm(Concat{Chain{Linear{Out: 2}, Block{Chain{SiLU{}, Linear{Out: 3}}}}}, Shape{3, 1, 1}, "Parallel branches, whose outputs are concatenated by channels, like torch.cat.",
	layers("layers", func(l *Concat) *Chain { return &l.Layers }, "The branches, usually blocks. Each receives the input. A slice without attributes passes it on."),
)

// Branches returns a chain for each branch.
func (l Concat) Branches() (all Branches) {
	for _, member := range l.Layers.members() {
		all = append(all, Chain{member})
	}
	return all
}

func (l Concat) initialised(i Init) Layer { return Concat{l.Layers.Initialised(i)} }

func (l Concat) bind(b *binder, in Shape) (operator, error) {
	op, err := namedBranches(l.Branches()).bind(b, in)
	if err == nil {
		b.list(l, Info{Out: op.out(), Algorithm: fused})
	}
	return op, err
}
