package floats

import (
	"syscall"
	"unsafe"

	"convoy/internal/system/host"
)

// hugePage is the size of a huge page on the machines that matter.
const hugePage = 2 << 20

// Make returns n zeros. Where the system gives them on request, a long vector is in
// huge pages: that takes a fifth of the time when it is first written to. Garbage makes
// room for it first, because Linux kills a container that exceeds its limit for a moment.
func Make(n int) []float32 {
	if 4*n < 2*hugePage {
		return make([]float32, n)
	}
	host.MakeRoom(4 * int64(n))
	v := make([]float32, n)
	b := Bytes(v)
	first := int(-uintptr(unsafe.Pointer(&b[0])) % hugePage)
	whole := (len(b) - first) / hugePage * hugePage
	_ = syscall.Madvise(b[first:first+whole], syscall.MADV_HUGEPAGE) // small pages do as well
	return v
}
