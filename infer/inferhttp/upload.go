package inferhttp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"convoy/internal/data/imagefile"
	"convoy/internal/system/budget"
	"convoy/internal/system/host"
)

const (
	chunkLen = 64 << 10
	// smallUploadChunks is the number of an upload's first chunks that draw on the budget's pool for
	// requests, and not on that for transfers. So large uploads cannot keep out small ones.
	smallUploadChunks = 4
	// maxDiscarded is how many bytes of a refused upload are read.
	maxDiscarded = 1 << 30
)

var chunks = sync.Pool{New: func() any { return new([chunkLen]byte) }}

// upload is the body of a request. It takes memory as its bytes arrive, not as its header
// announces them, and it takes no place among the waiting requests. So a slow client holds only
// what it has sent, and only until its time is up.
type upload struct {
	body io.Reader
	// head holds the memory of the first smallUploadChunks chunks, and tail that of the others.
	head, tail *budget.Reservation
	chunks     []*[chunkLen]byte
	size       int
	pending    bool // the client may be sending
}

// startUpload starts the clock of a request's body. It reads nothing.
func (h *Handler) startUpload(w http.ResponseWriter, r *http.Request) *upload {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(h.options.UploadTimeout)) // otherwise the server's own timeout holds
	waits := strings.EqualFold(r.Header.Get("Expect"), "100-continue")
	return &upload{body: r.Body, head: h.budget.Requests.NewReservation(), tail: h.budget.Transfers.NewReservation(), pending: r.ContentLength != 0 && !waits}
}

// receive reads the whole body.
func (u *upload) receive(o Options) error {
	for u.pending = true; u.pending; {
		if u.size == len(u.chunks)*chunkLen && !u.grow() {
			return errNoRoom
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

var errNoRoom = refuse(http.StatusTooManyRequests, "other uploads fill the server's memory: try again later")

// checkRoomToDecode refuses an image that fits into the memory only without the other uploads. It leaves
// an image that never fits, or that has no readable header, to the model, which explains those.
func (h *Handler) checkRoomToDecode(file []byte) error {
	header, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	fits := func(bytes int64) bool { return host.Afford("the image", bytes, "") == nil }
	if need := header.Memory(); err == nil && fits(need+int64(len(file))) && !fits(need+h.budget.Usage().UsedBytes) {
		return errNoRoom
	}
	return nil
}

func tooLong(limit int64) error {
	return refuse(http.StatusRequestEntityTooLarge, "the request has more than %s, this server's limit: send a smaller file", host.Bytes(limit))
}

func (u *upload) grow() bool {
	reservation := u.tail
	if len(u.chunks) < smallUploadChunks {
		reservation = u.head
	}
	if reservation.Grow(chunkLen) != nil {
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

// release returns the memory to the budget. It may be called again.
func (u *upload) release() {
	u.dropChunks()
	u.head.Release()
	u.tail.Release()
}

// dropChunks frees what was received, but keeps its share of the budget for a copy of it.
func (u *upload) dropChunks() {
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
