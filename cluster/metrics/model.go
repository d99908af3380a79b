package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ModelServer has the metrics of `model serve`.
type ModelServer struct {
	Process
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	batches  prometheus.Histogram
}

// NewModelServer returns the metrics of a model's server. It calls waiting at each scrape.
func NewModelServer(waiting func() int) *ModelServer {
	s := &ModelServer{
		Process:  newProcess(),
		requests: vector("convoy_model_requests_total", "Requests with an image, by their status code.", "route", "code"),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "convoy_model_request_seconds", Help: "Time until a successful answer.", Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
		}, []string{"route"}),
		batches: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "convoy_model_batch_images", Help: "Images that were computed together.", Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
	}
	s.registry.MustRegister(s.requests, s.seconds, s.batches, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "convoy_model_waiting_requests", Help: "Requests that are uploaded and not answered.",
	}, func() float64 { return float64(waiting()) }))
	return s
}

// Answered counts a request. route must come from a fixed list. Refusals are quick, so their times
// would hide an overload.
func (s *ModelServer) Answered(route string, status int, took time.Duration) {
	if s.requests.WithLabelValues(route, strconv.Itoa(status)).Inc(); status < 300 {
		s.seconds.WithLabelValues(route).Observe(took.Seconds())
	}
}

// Computed counts a batch.
func (s *ModelServer) Computed(images int) { s.batches.Observe(float64(images)) }
