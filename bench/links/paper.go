package main

import (
	"fmt"

	"convoy/bench/report"
	"convoy/bench/scaling"
	"convoy/internal/formats/picture"
	"convoy/internal/lab/local/hosts"
)

// The model's assumptions. docs/scaling.md states them too.
const (
	messageSeconds = 20e-6
	coreFLOPS      = 100e9 // of a measured worker, which has one thread
	hostFLOPS      = 3e12
	images         = 32 // of a worker in a step
)

// assumed are the images/s of one host.
var assumed = []struct {
	model string
	rate  float64
}{{"lenet-relu", 100_000}, {"nin", 1000}, {"alexnet", 1000}, {"vgg11", 150}}

// paper returns the table and the picture of the model.
func (s settings) paper(*report.Table) (string, error) {
	links := []hosts.Rate{1e9, 10e9, 100e9}
	panels := make([]picture.Panel, len(links))
	t := report.Table{Head: []string{"network", "a host alone", "link", "1 worker", "4", "16", "64", "256", "1,024", "flattens at"}}
	for _, a := range assumed {
		net, err := scaling.NewNetwork(a.model, "")
		if err != nil {
			return "", err
		}
		for k, link := range links {
			host := scaling.Host{ImagesPerSec: s.hostSpeed * a.rate, FLOPS: s.hostSpeed * hostFLOPS, MessageSeconds: messageSeconds, Link: link}
			curve, drawn := net.Curve(host, images), picture.Series{Name: a.model}
			row := []string{a.model, number(host.ImagesPerSec), link.String()}
			for i, p := range curve {
				drawn.Points = append(drawn.Points, picture.Point{X: float64(int(1) << i), Y: p.ImagesPerSec / host.ImagesPerSec})
				if i%2 == 0 {
					row = append(row, fmt.Sprintf("%.0f (%s)", p.ImagesPerSec, report.Number(p.StepMS(), 2)))
				}
			}
			flat := "–"
			if workers, cause := curve.Flattens(); workers > 0 {
				flat = fmt.Sprintf("%d: %s", workers, cause)
			}
			t.Add(append(row, flat)...)
			panels[k] = picture.Panel{Title: fmt.Sprintf("%s: model ÷ one host", link), SpeedUp: true, Series: append(panels[k].Series, drawn)}
		}
	}
	image, err := s.draw("scaling-model.svg", "The model's speed relative to one host", panels)
	return fmt.Sprintf("**Computed, not measured:** images/s (ms a step) with %d images a worker. A host's images/s are assumed, and so are its %.4g GFLOP/s in the product.\n\n%s%s",
		images, s.hostSpeed*hostFLOPS/1e9, &t, image), err
}
