package strips

import (
	"unsafe"

	"convoy/internal/numeric/threads"
)

// A Sweep is an inner loop of a formula or a listener, prepared for some pixels. Each call of Loop takes
// 16 channels of them between the maps and local memory, which holds only these channels. So an algorithm
// can pass 16 channels through all its loops while they are in the first-level cache.
//
// The algorithm sets Channel and Local for each call. Offsets and steps are in bytes. internal/gen depends
// on the layout.
type Sweep struct {
	Loop    func(*Sweep)
	Channel uintptr // is added to Maps, Table and Sums
	Local   uintptr // is added to Memory

	Maps               [2]unsafe.Pointer
	Memory             unsafe.Pointer
	MapStep, LocalStep uintptr
	Pixels             uintptr
	Table, Sums        unsafe.Pointer
	Plane              uintptr
	Fetch              *LineFetch
}

// A Sweeper is a formula or a listener that may have sweeps.
type Sweeper interface {
	// CanSweep reports whether its maps and the instruction set allow them.
	CanSweep() bool
	// Sweeps appends the sweeps for all channels of some pixels, and returns the list. A formula's write
	// local. A listener's read it, and store the sink's maps past the cache, which saves reading their
	// old contents. After they have run for all channels, the algorithm reports the strip as usual.
	Sweeps(th *threads.Thread, list []Sweep, local []float32, pixel, pixels int) []Sweep
}

// SweeperOf returns a formula or a listener, which may be nil, as a Sweeper, or nil if it cannot sweep.
func SweeperOf(v any) Sweeper {
	if s, ok := v.(Sweeper); ok && s.CanSweep() {
		return s
	}
	return nil
}
