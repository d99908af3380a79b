package inferhttp

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"convoy/infer"
	"convoy/internal/system/budget"
)

// A crowd sends requests to a handler with one core. The first batch waits until release is called.
type crowd struct {
	*Handler
	batches []int
	held    chan struct{}
}

func newCrowd(t *testing.T, o Options, onBatch func(call int)) *crowd {
	c := &crowd{held: make(chan struct{})}
	o.OnBatch = func(n int) {
		c.batches = append(c.batches, n)
		if <-c.held; onBatch != nil {
			onBatch(len(c.batches))
		}
	}
	c.Handler = handlerOf(t, servedModel(t, infer.Options{Threads: 1}), o)
	return c
}

// send returns when the request is answered or waits.
func (c *crowd) send(r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	go c.ServeHTTP(w, r)
	synctest.Wait()
	return w
}

// release lets all requests end, and checks that they have left nothing behind.
func (c *crowd) release(t *testing.T, batches ...int) {
	t.Helper()
	close(c.held)
	synctest.Wait()
	if used := c.budget.Usage().UsedBytes; !slices.Equal(c.batches, batches) || c.Waiting() != 0 || used != 0 {
		t.Errorf("batches %v, want %v; %d wait, and uploads hold %d bytes", c.batches, batches, c.Waiting(), used)
	}
}

func TestWaitingRequestsShareABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCrowd(t, Options{MaxWaiting: 7}, nil), time.Now()
		c.model.served.about.Batch = 4
		var answers []*httptest.ResponseRecorder
		for seed := range uint64(6) {
			answers = append(answers, c.send(posting("/predict", noiseFile(seed, 9, 9))))
		}
		broken := c.send(posting("/predict", "broken"))
		wantRefusal(t, c.send(posting("/predict", "one too many")), http.StatusTooManyRequests, "busy with 7")
		if c.release(t, 1, 4, 1); time.Since(began) != 0 {
			t.Error("a request waited for others")
		}
		wantRefusal(t, broken, http.StatusBadRequest, "not an image")
		for seed, w := range answers {
			wantClasses(t, w, predicted(t, c.model.served.Model, noiseFile(uint64(seed), 9, 9)).Top(5), probabilityOf)
		}
	})
}

func TestAClientThatLeavesCostsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, file := newCrowd(t, Options{MaxWaiting: 2}, nil), noiseFile(1, 9, 9)
		ctx, leave := context.WithCancel(t.Context())
		computed, queued := c.send(posting("/predict", file).WithContext(ctx)), c.send(posting("/predict", file).WithContext(ctx))
		leave()
		synctest.Wait()
		stays := c.send(posting("/predict", file)) // in the place that has become free
		if c.release(t, 1, 1); computed.Code != statusGone || queued.Code != statusGone || stays.Code != http.StatusOK {
			t.Errorf("statuses %d, %d and %d", computed.Code, queued.Code, stays.Code)
		}
	})
}

func TestAPanicCostsOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures []error
		c := newCrowd(t, Options{OnAnswer: func(o Outcome) {
			if o.Err != nil {
				failures = append(failures, o.Err)
			}
		}}, func(call int) {
			if call == 2 || call == 4 { // the batch of three, and then its second image
				panic("a bug")
			}
		})
		var answers []*httptest.ResponseRecorder
		for range 4 {
			answers = append(answers, c.send(posting("/predict", noiseFile(1, 9, 9))))
		}
		c.release(t, 1, 3, 1, 1, 1)
		wantRefusal(t, answers[2], http.StatusInternalServerError, "its log")
		if len(failures) != 1 || !strings.Contains(failures[0].Error(), "a bug") {
			t.Errorf("failures %v", failures)
		}
	})
}

func TestSlowUploadsKeepOutOnlyLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, slowUploads = 20 * chunkLen, 8
		c, large := newCrowd(t, Options{MaxBytes: limit, MaxWaiting: 1}, nil), strings.Repeat("x", limit-1)
		c.budget = budget.New(2 * slowUploads * (limit - smallUploadChunks*chunkLen)) // they fill its pool for transfers
		var slow []*httptest.ResponseRecorder
		var senders []*io.PipeWriter
		for range slowUploads {
			rest, sender := io.Pipe()
			body := io.MultiReader(strings.NewReader(large), rest)
			slow, senders = append(slow, c.send(httptest.NewRequest(http.MethodPost, "/predict", body))), append(senders, sender)
		}
		wantRefusal(t, c.send(posting("/predict", large)), http.StatusTooManyRequests, "memory")
		small := c.send(posting("/predict", noiseFile(1, 9, 9)))
		for _, sender := range senders {
			_ = sender.CloseWithError(io.ErrUnexpectedEOF)
		}
		c.release(t, 1)
		answerOf[[]predictionJSON](t, small)
		for _, w := range slow {
			wantRefusal(t, w, http.StatusBadRequest, "breaks off")
		}
	})
}

// exchange sends a whole request to a real server before it reads, as simple clients do. It returns the
// first status.
func exchange(t *testing.T, o Options, header string, body io.Reader) int {
	t.Helper()
	server := httptest.NewServer(handlerOf(t, servedModel(t, infer.Options{}), o))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.Copy(conn, io.MultiReader(strings.NewReader("POST /predict HTTP/1.1\r\nHost: x\r\n"+header+"\r\n\r\n"), body)); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil {
		_, err = io.ReadAll(answer.Body)
	}
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode
}

func TestRefusedUploadsGetTheirAnswer(t *testing.T) {
	large := strings.Repeat("x", 24<<20) // more than the system buffers
	length, small := fmt.Sprint("Content-Length: ", len(large)), Options{MaxBytes: 1000, UploadTimeout: time.Hour}
	for name, c := range map[string]struct {
		options      Options
		header, body string
		status       int
	}{
		"announced":   {small, length, large, 413},
		"in chunks":   {small, "Transfer-Encoding: chunked", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(large), large), 413},
		"asked first": {small, length + "\r\nExpect: 100-continue", "", 413},
		"invited":     {small, "Content-Length: 1000\r\nExpect: 100-continue", "", 100},
		"stalled":     {Options{UploadTimeout: time.Millisecond}, "Content-Length: 9", "x", 408},
	} {
		if status := exchange(t, c.options, c.header, strings.NewReader(c.body)); status != c.status {
			t.Errorf("%s: status %d, want %d", name, status, c.status)
		}
	}
}
