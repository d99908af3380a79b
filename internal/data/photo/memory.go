package photo

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"

	"convoy/internal/data/imagefile"
	"convoy/internal/system/host"
)

// decoding limits the memory, in bytes, of all images that are decoded at the
// same time. A larger image is decoded while no other is.
var decoding = sync.OnceValues(func() (*semaphore.Weighted, int64) {
	bytes := min(1<<30, host.Memory()/4)
	return semaphore.NewWeighted(bytes), bytes
})

// A Reservation is the memory for decoding one image, in bytes.
type Reservation int64

// Reserve waits while other goroutines use too much memory for decoding. size is the file's, in bytes.
// It returns an error if the image alone does not fit.
func Reserve(ctx context.Context, h imagefile.Header, size int64) (Reservation, error) {
	need := size + h.Memory()
	if err := host.Afford(fmt.Sprintf("an image of %d×%d pixels", h.Width, h.Height), need, "make it smaller"); err != nil {
		return 0, err
	}
	memory, all := decoding()
	return Reservation(min(need, all)), memory.Acquire(ctx, min(need, all))
}

// OwnJPEG returns the header to reserve for a JPEG file that Encode, Reduce, Read or Draft will decode. They
// need less memory than imagefile.Decode for a progressive file, but leave CMYK to it.
func OwnJPEG(h imagefile.Header) imagefile.Header {
	if h.PixelBytes < 4 {
		h.ExtraBytes = 0
	}
	return h
}

// Release ends a reservation that Reserve returned without an error.
func (r Reservation) Release() {
	memory, _ := decoding()
	memory.Release(int64(r))
}
