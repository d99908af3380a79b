package nn

import "fmt"

// Block groups layers under one name, like a torch.nn.Sequential inside
// another: layer j of block i is named i.j. The grouping does not affect the
// computation.
type Block struct{ Layers Chain }

func (l Block) String() string { return fmt.Sprintf("Block of %d", len(l.Layers)) }
func (Block) typeName() string { return "block" }

var blockSchema = newLayerSchema(Block{Chain{Sigmoid{}, Block{Chain{Linear{Out: 2}}}}}, Shape{3, 1, 1}, "Groups layers, like nn.Sequential. Layer j of block i is named i.j.",
	nestedLayersAttribute("layers", func(l *Block) *Chain { return &l.Layers }, "The layers, in order."),
)

func (l Block) withDefaultInit(i Init) Layer                     { return Block{l.Layers.Initialised(i)} }
func (l Block) buildOp(b *opBuilder, in Shape) (operator, error) { return l.Layers.buildOp(b, in) }
