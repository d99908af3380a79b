package gpu

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/internal/numeric/tree"
	"convoy/kernels"
	"convoy/kernels/gpu"
	"convoy/kernels/gpu/gputest"
	"convoy/models"
	"convoy/nn"
)

// A profiler is a Driver that can wait for each call, and add up the time of each kernel and transfer.
type profiler struct {
	gpu.Driver
	nameByKernel map[gpu.Kernel]string
	// timeByName and callsByName are nil while the profiler only passes the calls on.
	timeByName  map[string]time.Duration
	callsByName map[string]int
	// marker is a buffer that is read to wait for the device.
	marker gpu.Buffer
}

var (
	calledFunction = regexp.MustCompile(`(?s)void ` + gpu.EntryPoint + `\(.*?\n  (\w+)\(`)
	leadingDefines = regexp.MustCompile(`^(#define .*\n)*`)
)

func (p *profiler) Compile(source string) (gpu.Kernel, error) {
	k, err := p.Driver.Compile(source)
	variant := strings.Fields(strings.ReplaceAll(leadingDefines.FindString(source), "#define", ""))
	p.nameByKernel[k] = calledFunction.FindStringSubmatch(source)[1] + " " + strings.Join(variant, " ")
	return k, err
}

func (p *profiler) timed(name string, call func() error) error {
	begin := time.Now()
	err := call()
	if err == nil && p.timeByName != nil {
		err = p.Driver.Read(p.marker, 0, make([]byte, 1))
		p.timeByName[name] += time.Since(begin)
		p.callsByName[name]++
	}
	return err
}

func (p *profiler) Launch(k gpu.Kernel, groups, groupSize int, scalars []uint32, buffers []gpu.Buffer) error {
	return p.timed(p.nameByKernel[k], func() error { return p.Driver.Launch(k, groups, groupSize, scalars, buffers) })
}

func (p *profiler) Write(to gpu.Buffer, offset int, data []byte) error {
	return p.timed("upload", func() error { return p.Driver.Write(to, offset, data) })
}

func (p *profiler) Read(from gpu.Buffer, offset int, data []byte) error {
	return p.timed("download", func() error { return p.Driver.Read(from, offset, data) })
}

// BenchmarkKernels times the gradient of 128 images. Then it prints the time of each kernel, which includes
// the latency of waiting for it.
func BenchmarkKernels(b *testing.B) {
	const batch, microBatches = 128, 16
	for _, name := range strings.Fields("alexnet vgg11 nin googlenet resnet18 resnet50 mobilenet-v3-large dinov2-small") {
		b.Run(name, func(b *testing.B) {
			check := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			p := &profiler{Driver: gputest.Open(b), nameByKernel: map[gpu.Kernel]string{}}
			model, err := models.Lookup(name)
			check(err)
			net, err := model.Build(10, model.Input, nn.Options{})
			check(err)
			p.marker, err = p.Allocate(1)
			check(err)
			pool, random := kernels.NewPool(4), rand.New(rand.NewPCG(1, 1))
			defer pool.Close()
			pass := net.On(nn.NewGPU(p), func(note string) { b.Fatal(note) }).NewPass(pool)
			params, examples := randomParams(net, random), randomBatch(net, tree.Cuts(batch, microBatches), random)
			examples.Form = net.Form(batch)
			grad := make([]float32, examples.Form.Len(batch))
			pass.Gradient(params, examples, grad)
			for b.Loop() {
				pass.Gradient(params, examples, grad)
			}
			p.timeByName, p.callsByName = map[string]time.Duration{}, map[string]int{}
			pass.Gradient(params, examples, grad)
			for _, name := range slices.SortedFunc(maps.Keys(p.timeByName), func(a, b string) int { return cmp.Compare(p.timeByName[b], p.timeByName[a]) }) {
				fmt.Printf("%9.2f ms %4d× %s\n", p.timeByName[name].Seconds()*1e3, p.callsByName[name], name)
			}
		})
	}
}
