package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ModelServer holds the Prometheus metrics of the HTTP inference server (`model serve`).
type ModelServer struct {
	Process
	requests       *prometheus.CounterVec
	requestSeconds *prometheus.HistogramVec
	batchSizes     prometheus.Histogram
}

// NewModelServer returns the metrics of an inference server. waitingRequests is called at each scrape, and
// returns the number of requests that have been received but not yet answered.
func NewModelServer(waitingRequests func() int) *ModelServer {
	s := &ModelServer{
		Process:  newProcess(),
		requests: newCounterVec("convoy_model_requests_total", "Requests with an image, by their status code.", "route", "code"),
		requestSeconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "convoy_model_request_seconds", Help: "Time until a successful answer.", Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
		}, []string{"route"}),
		batchSizes: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "convoy_model_batch_images", Help: "Images that were computed together.", Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
	}
	s.registry.MustRegister(s.requests, s.requestSeconds, s.batchSizes, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "convoy_model_waiting_requests", Help: "Requests that are uploaded and not answered.",
	}, func() float64 { return float64(waitingRequests()) }))
	return s
}

// ObserveRequest counts a finished inference request, and records its latency if it succeeded. Rejections are
// fast, so their latencies would hide an overload. route must come from a fixed list, because it becomes a
// label value.
func (s *ModelServer) ObserveRequest(route string, status int, latency time.Duration) {
	if s.requests.WithLabelValues(route, strconv.Itoa(status)).Inc(); status < 300 {
		s.requestSeconds.WithLabelValues(route).Observe(latency.Seconds())
	}
}

// ObserveBatchSize records the number of images in one inference batch.
func (s *ModelServer) ObserveBatchSize(images int) { s.batchSizes.Observe(float64(images)) }
