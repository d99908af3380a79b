package coordinator

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/test/testenv"
)

// raw sends bytes as they are, and ignores the response.
type raw struct{}

func (raw) Marshal(v any) ([]byte, error) { return v.([]byte), nil }
func (raw) Unmarshal([]byte, any) error   { return nil }
func (raw) Name() string                  { return "proto" }
func (c *cluster) call(method string, b []byte) error {
	var answer []byte
	return c.conn("r1").Invoke(c.ctx(), method, b, &answer, grpc.ForceCodec(raw{}), grpc.MaxCallSendMsgSize(2*maxGRPCMessageBytes))
}

// TestHostileCallsAreRefusedAndCounted sends garbage to every method, oversized messages, and calls
// of unknown methods. The coordinator must still respond afterwards, and must have counted the
// rejections under its own method names.
func TestHostileCallsAreRefusedAndCounted(t *testing.T) {
	c := startCluster(t, 1)
	garbage := []byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x7f}
	for _, service := range []grpc.ServiceDesc{api.Jobs_ServiceDesc, api.Replicas_ServiceDesc, api.Shards_ServiceDesc, api.Experiments_ServiceDesc, api.Disks_ServiceDesc} {
		for _, m := range service.Methods {
			if err := c.call("/"+service.ServiceName+"/"+m.MethodName, garbage); err == nil {
				t.Errorf("%s takes garbage", m.MethodName)
			}
		}
		for _, m := range service.Streams {
			stream, err := c.conn("r1").NewStream(c.ctx(), &grpc.StreamDesc{ServerStreams: true}, "/"+service.ServiceName+"/"+m.StreamName, grpc.ForceCodec(raw{}))
			if err == nil {
				err = stream.SendMsg(garbage)
			}
			if err == nil {
				err = stream.CloseSend()
			}
			var answer []byte
			if err != nil || stream.RecvMsg(&answer) == nil {
				t.Errorf("%s takes garbage, or nothing: %v", m.StreamName, err)
			}
		}
	}
	if err := c.call(api.Jobs_Status_FullMethodName, make([]byte, maxGRPCMessageBytes+1)); err == nil {
		t.Error("a call that is too long is taken")
	}
	if err := c.call("/convoy.v1.Jobs/Nothing-of-the-kind", nil); err == nil {
		t.Error("an unknown call is taken")
	}
	if _, err := c.jobs("r1").List(c.ctx(), &api.ListRequest{}); err != nil {
		t.Errorf("a good call afterwards: %v", err)
	}
	var page string
	ctx := c.ctx()
	for _, want := range []string{
		`convoy_refused_total{method="/convoy.v1.Jobs/Submit",reason="malformed"} 1`,
		`convoy_refused_total{method="/convoy.v1.Jobs/Watch",reason="malformed"} 1`,
		`convoy_refused_total{method="/convoy.v1.Replicas/Acknowledge",reason="malformed"} 1`,
		`convoy_refused_total{method="/convoy.v1.Shards/StoreShard",reason="malformed"} 1`,
		`convoy_refused_total{method="/convoy.v1.Jobs/Status",reason="too_long"} 1`,
	} {
		// The server counts a call after it has sent the status, so the count may still be missing.
		for !strings.Contains(page, want+"\n") && ctx.Err() == nil {
			answer := httptest.NewRecorder()
			c.servers["r1"].cfg.Metrics.HTTPHandler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			page = answer.Body.String()
		}
		if !strings.Contains(page, want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
	if strings.Contains(page, "Nothing-of-the-kind") {
		t.Error("a name from outside is a label of the metrics")
	}
	if t.Failed() {
		for line := range strings.Lines(page) {
			if strings.HasPrefix(line, "convoy_refused") {
				t.Log(line)
			}
		}
	}
}

// FuzzCalls: no call, whatever its content, makes a handler panic or keeps it from
// responding.
func FuzzCalls(f *testing.F) {
	var methods []string
	for _, service := range []grpc.ServiceDesc{api.Jobs_ServiceDesc, api.Replicas_ServiceDesc, api.Shards_ServiceDesc, api.Experiments_ServiceDesc, api.Disks_ServiceDesc} {
		for _, m := range service.Methods {
			methods = append(methods, "/"+service.ServiceName+"/"+m.MethodName)
		}
		for _, m := range service.Streams {
			methods = append(methods, "/"+service.ServiceName+"/"+m.StreamName)
		}
	}
	submission, err := proto.Marshal(&api.SubmitRequest{RequestId: "request-of-a-test-01", JobFile: []byte(digitsJob)})
	if err != nil {
		f.Fatal(err)
	}
	for i := range methods {
		f.Add(uint8(i), submission)
		f.Add(uint8(i), []byte{})
		f.Add(uint8(i), []byte("\n\x05a/../b"))
	}
	f.Fuzz(func(t *testing.T, method uint8, request []byte) {
		c := startCluster(t, 1)
		c.fakes["r1"].rows = func(uint64) iter.Seq2[*api.LedgerRow, error] { return steps(0, 1) }
		name := methods[int(method)%len(methods)]
		watches := strings.HasSuffix(name, "/Watch") || strings.HasSuffix(name, "/Logs") // until nobody listens any more
		limit := testenv.PatienceLimit
		if watches {
			limit = time.Second
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		stream, err := c.conn("r1").NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, name, grpc.ForceCodec(raw{}))
		if err == nil {
			err = stream.SendMsg(request)
		}
		if err == nil {
			err = stream.CloseSend()
		}
		for err == nil {
			var answer []byte
			err = stream.RecvMsg(&answer)
		}
		if strings.Contains(err.Error(), "made a mistake") || (status.Code(err) == codes.DeadlineExceeded && !watches) {
			t.Errorf("%s: %v", name, err)
		}
	})
}
