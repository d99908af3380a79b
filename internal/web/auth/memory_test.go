package auth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/budget"
)

// pipeWriter is an answer to a client that reads only when the test does.
type pipeWriter struct {
	*httptest.ResponseRecorder
	conn net.Conn
}

func (w pipeWriter) Write(p []byte) (int, error) { return w.conn.Write(p) }

func TestBrowsersThatStallOrSendTooMuchStayWithinTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pageBytes = 200 << 10
		l := &Listener{budget: budget.New(4 * 3 * requestOverheadBytes), rateLimitedLog: zap.NewNop()} // for three requests
		handler := l.withinBudget(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.ReadAll(r.Body); err != nil {
				http.Error(w, fmt.Sprint("full: ", errors.Is(err, budget.ErrFull)), http.StatusTooManyRequests)
				return
			}
			_, _ = w.Write(make([]byte, pageBytes)) // it fails when the client is disconnected
		}))
		request := func(body string) (answer io.Reader) {
			near, far := net.Pipe()
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), connKey{}, near), http.MethodPost, "/", strings.NewReader(body))
			go func() {
				handler.ServeHTTP(pipeWriter{httptest.NewRecorder(), near}, r)
				_ = near.Close()
			}()
			synctest.Wait()
			return far
		}
		read := func(answer io.Reader) string {
			text, _ := io.ReadAll(answer)
			return string(text)
		}
		stalled := request("a photo")
		if got := read(request(strings.Repeat("x", 1<<20))); got != "full: true\n" {
			t.Errorf("a large upload beside another gets %.40q", got)
		}
		request("")
		request("")
		time.Sleep(budget.StallTimeout)
		if got := read(request("")); !strings.Contains(got, "try again later") {
			t.Errorf("a fourth request gets %.40q", got)
		}
		if synctest.Wait(); read(stalled) != "" || len(read(request(""))) != pageBytes {
			t.Error("the stalled browsers have not made room")
		}
		if synctest.Wait(); l.budget.Usage().UsedBytes != 0 {
			t.Errorf("afterwards: %+v", l.budget.Usage())
		}
	})
}
