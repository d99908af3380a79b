package auth

import (
	"io"
	"net"
	"net/http"
	"slices"

	"convoy/internal/system/budget"
)

// requestOverheadBytes is the memory of a request besides its body and its answer: its header, the
// buffers of its connection, and its goroutine.
const requestOverheadBytes = 96 << 10

// withinBudget makes each request draw on the memory budget. It refuses a request that does not fit, and
// lets the budget disconnect a client that stops sending its body or reading its answer.
func (l *Listener) withinBudget(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		overhead := l.budget.Requests.NewReservation()
		if err := overhead.Grow(requestOverheadBytes); err != nil {
			l.refuseAsBusy(w, err)
			return
		}
		defer overhead.Release()
		account := l.budget.AddPeer("HTTP connection at "+r.RemoteAddr, r.Context().Value(connKey{}).(net.Conn), l.rateLimitedLog)
		defer account.Close()
		body := meteredBody{ReadCloser: r.Body, account: account}
		if !l.api { // the inference server reserves the memory of its uploads itself
			body.reservation = l.budget.Transfers.NewReservation()
			defer body.reservation.Release()
		}
		r = r.WithContext(r.Context()) // a copy, because the server inspects the original body afterwards
		r.Body = body
		next.ServeHTTP(meteredWriter{w, account}, r)
	})
}

func (l *Listener) refuseAsBusy(w http.ResponseWriter, err error) {
	w.Header().Set("Retry-After", "1")
	if l.api {
		refuseCaller(w, http.StatusTooManyRequests, err.Error())
	} else {
		w.Header().Set("Connection", "close")
		http.Error(w, err.Error(), http.StatusTooManyRequests)
	}
}

// A meteredBody is a request's body that reports its progress to the budget. If it has a reservation, Read
// fails with budget.ErrFull when the bytes that have been read no longer fit.
type meteredBody struct {
	io.ReadCloser
	account     *budget.Peer
	reservation *budget.Reservation
}

func (b meteredBody) Read(p []byte) (int, error) {
	b.account.BeginWait()
	n, err := b.ReadCloser.Read(p)
	b.account.EndWait()
	if b.reservation != nil && n > 0 {
		// A handler that collects a body holds it twice while its buffer grows.
		if err := b.reservation.Grow(2 * int64(n)); err != nil {
			return 0, err
		}
	}
	return n, err
}

// A meteredWriter charges an answer to its client's account until the client has read it.
type meteredWriter struct {
	http.ResponseWriter
	account *budget.Peer
}

func (w meteredWriter) Write(p []byte) (written int, err error) {
	w.account.Charge(int64(len(p)))
	defer w.account.Charge(-int64(len(p)))
	w.account.BeginWait()
	defer w.account.EndWait()
	for piece := range slices.Chunk(p, 4*budget.ProgressBytes) {
		n, err := w.ResponseWriter.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
		w.account.Moved(n)
	}
	return written, nil
}

// FlushError and Unwrap serve http.ResponseController.
func (w meteredWriter) FlushError() error {
	w.account.BeginWait()
	defer w.account.EndWait()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w meteredWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
