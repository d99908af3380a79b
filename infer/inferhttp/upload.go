package inferhttp

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"convoy/internal/system/host"
)

const (
	chunkLen = 64 << 10
	// ownChunks of each upload are outside the shared room, so that large uploads cannot keep out
	// small ones.
	ownChunks = 4
	// roomInUploads is the size of the shared room, in the largest uploads.
	roomInUploads = 16
	// maxDiscarded is how many bytes of a refused upload are read.
	maxDiscarded = 1 << 30
)

var chunks = sync.Pool{New: func() any { return new([chunkLen]byte) }}

// upload is the body of a request. It takes memory as its bytes arrive, not as its header
// announces them, and it takes no place among the waiting requests. So a slow client holds only
// what it has sent, and only until its time is up.
type upload struct {
	body    io.Reader
	room    *atomic.Int64 // bytes that all uploads may still take
	chunks  []*[chunkLen]byte
	size    int
	pending bool // the client may be sending
}

// startUpload starts the clock of a request's body. It reads nothing.
func (h *Handler) startUpload(w http.ResponseWriter, r *http.Request) *upload {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(h.options.UploadTimeout)) // otherwise the server's own timeout holds
	waits := strings.EqualFold(r.Header.Get("Expect"), "100-continue")
	return &upload{body: r.Body, room: &h.room, pending: r.ContentLength != 0 && !waits}
}

// receive reads the whole body.
func (u *upload) receive(o Options) error {
	for u.pending = true; u.pending; {
		if u.size == len(u.chunks)*chunkLen && !u.grow() {
			return refuse(http.StatusTooManyRequests, "other uploads fill the server's memory: try again later")
		}
		n, err := u.body.Read(u.chunks[len(u.chunks)-1][u.size%chunkLen:])
		u.size, u.pending = u.size+n, err == nil
		switch {
		case int64(u.size) > o.MaxBytes:
			return tooLong(o.MaxBytes)
		case errors.Is(err, os.ErrDeadlineExceeded):
			return refuse(http.StatusRequestTimeout, "the upload takes more than %v: send a smaller file", o.UploadTimeout)
		case err != nil && err != io.EOF:
			return refuse(http.StatusBadRequest, "the upload breaks off after %d bytes: send it again", u.size)
		}
	}
	return nil
}

func tooLong(limit int64) error {
	return refuse(http.StatusRequestEntityTooLarge, "the request has more than %s, this server's limit: send a smaller file", host.Bytes(limit))
}

func (u *upload) grow() bool {
	if len(u.chunks) >= ownChunks && u.room.Add(-chunkLen) < 0 {
		u.room.Add(chunkLen)
		return false
	}
	u.chunks = append(u.chunks, chunks.Get().(*[chunkLen]byte))
	return true
}

// reader reads what was received.
func (u *upload) reader() io.Reader {
	parts := make(net.Buffers, len(u.chunks))
	for i, c := range u.chunks {
		parts[i] = c[:min(chunkLen, u.size-i*chunkLen)]
	}
	return &parts
}

// release returns the memory. It may be called again.
func (u *upload) release() {
	u.room.Add(int64(max(0, len(u.chunks)-ownChunks)) * chunkLen)
	for _, c := range u.chunks {
		chunks.Put(c)
	}
	u.chunks, u.size = nil, 0
}

// discardRest sends the answer, and then reads what the client still sends. Closing the connection
// with unread bytes would reset it, and a client that reads only after it has sent everything would
// lose the answer (RFC 9112, section 9.6).
func (u *upload) discardRest(w http.ResponseWriter) {
	if u.pending && http.NewResponseController(w).Flush() == nil {
		_, _ = io.CopyN(io.Discard, u.body, maxDiscarded) // until the client stops or its time is up
	}
}
