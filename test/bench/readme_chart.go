package main

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"convoy/internal/lab"
	"convoy/internal/text"
)

// speedChartPath is the chart of README's first screen, from the top of the repository.
const speedChartPath = "docs/images/speed.svg"

// Sizes of that chart, in pixels. It is low, so that it leaves room for text on the first screen.
const (
	chartWidth, chartHeight = 840, 220
	plotLeft, plotRight     = 86, 836
	plotTop, plotBottom     = 64, 180
	barWidth                = 38
)

// networkNames has the lines of text below the bar of each subject of the part steps.
var networkNames = map[string][]string{
	"lenet": {"LeNet"}, "alexnet": {"AlexNet"}, "vgg11": {"VGG-11"}, "nin": {"NiN"}, "googlenet": {"GoogLeNet"},
	"resnet18": {"ResNet-18"}, "resnet50": {"ResNet-50"}, "mobilenet-v2": {"MobileNet", "V2"}, "mobilenet-v3-small": {"MobileNet", "V3-Small"},
	"efficientnet-b0": {"EfficientNet", "B0"}, "convnext-tiny": {"ConvNeXt", "Tiny"},
}

// speedChart returns an SVG picture with a bar for each network: Convoy's training throughput as a multiple of PyTorch's.
func (f readmeFigures) speedChart() string {
	rows := f.rows["steps"]
	highest := 1.0
	for _, r := range rows {
		highest = max(highest, slices.Max(leadOverPyTorch(r)))
	}
	y := func(ratio float64) float64 { return plotBottom - ratio/highest*(plotBottom-plotTop) }

	processor, _, _ := strings.Cut(f.records[0].Origin.CPU, ",") // without its family and model

	var svg strings.Builder
	element := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	write := func(x, y float64, attributes, content string) {
		element(`<text x="%.1f" y="%.1f" %s>%s</text>`, x, y, attributes, html.EscapeString(content))
	}
	element(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="12" fill="#1f2328">`, chartWidth, chartHeight)
	element(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	write(8, 19, `font-size="15" font-weight="bold"`, fmt.Sprintf("Convoy trains %s times as fast as PyTorch on two CPU cores", rangeOfMedians(rows, leadOverPyTorch)))
	write(8, 37, `fill="#59636e"`, fmt.Sprintf("Throughput of a training step on %s, against PyTorch's best float32 setting. Medians and ranges.", processor))
	for i, r := range rows {
		lead := leadOverPyTorch(r)
		x := plotLeft + (float64(i)+0.5)*(plotRight-plotLeft)/float64(len(rows))
		element(`<rect x="%.1f" y="%.1f" width="%d" height="%.1f" fill="#56b4e9"/>`, x-barWidth/2, y(lab.Median(lead)), barWidth, plotBottom-y(lab.Median(lead)))
		element(`<path d="M%.1f %.1fV%.1f" stroke="#1f2328" stroke-width="1.5"/>`, x, y(slices.Min(lead)), y(slices.Max(lead)))
		write(x, y(slices.Max(lead))-5, `text-anchor="middle" font-weight="bold"`, text.Significant(lab.Median(lead))+"×")
		for line, name := range networkNames[r.Labels[0]] {
			write(x, float64(plotBottom+16+14*line), `text-anchor="middle" font-size="11"`, name)
		}
	}
	element(`<path d="M%d %dH%d" stroke="#59636e"/>`, plotLeft, plotBottom, plotRight)
	element(`<path d="M%d %.1fH%d" stroke="#d55e00" stroke-width="1.5" stroke-dasharray="5 4"/>`, plotLeft, y(1), plotRight)
	write(8, y(1)+4, `fill="#d55e00" font-weight="bold"`, "PyTorch 1×")
	element("</svg>")
	return svg.String()
}
