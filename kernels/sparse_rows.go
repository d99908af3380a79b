package kernels

import "unsafe"

// After a ReLU, half of the inputs or more are zeros. The loops of this file leave their products
// out, one row at a time, and add the others in the order of the dense micro-kernels. If w is
// finite, adding 0·w changes a sum only if that is −0, which takes an underflow. Such a row is
// computed again with all products. So the results are bit-identical to the dense ones.
// Each machine can therefore decide for itself whether to skip zeros. A direct convolution skips
// them if a sample of its input has enough, and only on amd64 cores that run one thread: the
// operands must stay in the L1 cache.

const (
	// sparseDepth is how many products a row takes at a time, one for each bit of its non-zero mask.
	// That many rows of B stay in the L1 cache.
	sparseDepth = 64
	// maxSparsePanels is how many panels a row has at most.
	maxSparsePanels = 6
	// sparseAhead is how many rows ahead the loops prefetch.
	sparseAhead = 3
)

// sparseRows is the argument of a loop over tiles of one row and several panels. It differs from a
// micro-kernel in these ways:
//
//   - The products are those whose k is a bit of all. A[r][k] is zero unless bit k of the row's
//     non-zero mask (marks) is set, and B is finite.
//   - If continues is 1, the chains go on from carry, [rows][columns]. If c is nil, they are stored there.
//   - In the form of rows, B is panels of [k][columns of a panel], and a row's marks are 8 bytes.
//   - In the form of columns, A is [k][16] and B is [k][columns]. C and init are panels. A row's marks
//     are two words, 64 bytes apart.
//
// internal/gen depends on the layout of this struct.
type sparseRows struct {
	tile          tile    // comes first: the loops address its fields as in a tile
	rows          uintptr // at least 1
	panel         uintptr // the stride between panels, in bytes
	all           uint64
	marks, carry  unsafe.Pointer
	marksRow      uintptr
	continues     uintptr
	aAhead        uintptr // bytes from a row of A to those that it prefetches
	bAhead, bRows uintptr // in the form of rows: the first bRows rows each prefetch one k of the next B, at bAhead
}

// zeroMarks is the argument of the loops that scan rows of 16·groups values of x, for
// their non-zero mask or for infinities.
//
//   - markRows sets bit j of row r of marks unless x[r][j] is zero. Rows are xRow and marksStep bytes apart.
//   - markColumns takes at most 32 rows, which begin offsets[r] bytes after x. It sets bit r of a word for
//     each column j unless x[r][j] is zero, and copies each group to [r][16]. Groups are marksStep bytes
//     apart in marks and in copy.
//   - findInfinite takes one row, and sets infinite to other than 0 if a value is not finite.
//
// internal/gen depends on the layout of this struct.
type zeroMarks struct {
	x            unsafe.Pointer
	xRow         uintptr
	offsets      *uintptr
	marks, copy  unsafe.Pointer
	marksStep    uintptr
	rows, groups uintptr // at least 1 each
	infinite     uint32
}

// sparseVectors are the loops for sparse rows. Only amd64 has them.
type sparseVectors struct {
	sparsePanel                         int // the columns of a panel
	markRows, markColumns, findInfinite func(m *zeroMarks)
	sparseRows, sparseColumns           sparseLoops
}

// sparseLoops are the loops of a form, by the number of panels. There is no loop for few panels,
// because the latency of the FMA would limit it.
type sparseLoops [maxSparsePanels + 1]func(s *sparseRows)

// spans divides the panels of some outputs among the loops for sparse rows. It has no parts if there
// are no loops for them.
func (i *isa) spans(outputs int) partition {
	if i.sparsePercent == 0 || i.sparsePanel != i.cols || outputs%i.cols != 0 {
		return partition{}
	}
	widest := maxSparsePanels
	for i.sparseRows[widest] == nil {
		widest--
	}
	spans := newPartition(outputs/i.cols, widest)
	if i.sparseRows[spans.n/spans.parts] == nil {
		return partition{}
	}
	return spans
}

// finite reports whether n floats, a multiple of 16, have no infinity and no NaN.
func (i *isa) finite(l *local, v unsafe.Pointer, n int) bool {
	l.marks = zeroMarks{x: v, groups: uintptr(n / 16)}
	i.findInfinite(&l.marks)
	l.marks.x = nil
	return l.marks.infinite == 0
}

// skipsZeros samples x and reports whether it is sparse enough for skipping zeros
// to pay. channels must be a multiple of 16.
func (i *isa) skipsZeros(l *local, x *Source, pixels, channels int) bool {
	const samples = 16
	others := 0
	for n := range uint32(samples) {
		group := int(uint64(n*0x9e3779b9) * uint64(channels/16) >> 32) // steps of the golden ratio
		pixel := int(uint64((n+1)*0x6a09e667) * uint64(pixels) >> 32)  // and of √2
		x.load(l, Maps{l.sample[:], 16}, strip{pixel, 1, 16 * group, 16})
		for _, v := range l.sample {
			others += int(flag(v != 0))
		}
	}
	return 100*others <= i.sparsePercent*16*samples
}

// chunk sets s to the products [first, end), whose chains begin or go on, and are stored in carry.
func (s *sparseRows) chunk(first, end int, begins bool, carry *float32) {
	t := &s.tile
	s.all, s.continues, s.carry = (1<<end-1)&^(1<<first-1), flag(!begins), unsafe.Pointer(carry)
	t.c, t.init, t.initRow, t.shortcut, t.shortcutRow, t.low, t.high = nil, nil, 0, nil, 0, noLow, 0
}

// run computes n rows with f. Each row is one prefetch iteration, and run renews the prefetches
// between calls of f. ahead may be nil.
func (s *sparseRows) run(f func(*sparseRows), n, columns int, ahead *fetchQueue) {
	for t := &s.tile; ; {
		rows := t.untilRenewal(n, 1, ahead)
		s.rows = uintptr(rows)
		f(s)
		ahead.renew(t)
		if n -= rows; n == 0 {
			return
		}
		t.down(rows)
		s.marks, s.carry = unsafe.Add(s.marks, rows*int(s.marksRow)), unsafe.Add(s.carry, 4*rows*columns)
	}
}
