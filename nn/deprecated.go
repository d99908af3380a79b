package nn

// Dense is a block of a DenseNet.
//
// Deprecated: use DenseBlock.
type Dense = DenseBlock
