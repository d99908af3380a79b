package gpu

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"convoy/kernels/gpu"
	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

// A faultyDriver is a device with the faults that its fields describe.
type faultyDriver struct {
	gpu.Driver
	// editSource changes the source of each kernel, unless it is nil.
	editSource func(source string) string
	// memoryBytes is the size of the device's memory, unless it is 0.
	memoryBytes int
	// failingCall is the number of the first launch or read that fails, unless it is 0.
	failingCall int

	allocatedBytes, peakBytes, numCalls int
}

func (d *faultyDriver) Compile(source string) (gpu.Kernel, error) {
	if d.editSource != nil {
		source = d.editSource(source)
	}
	return d.Driver.Compile(source)
}

func (d *faultyDriver) Allocate(bytes int) (gpu.Buffer, error) {
	if d.memoryBytes > 0 && d.allocatedBytes+bytes > d.memoryBytes {
		return gpu.Buffer{}, gpu.ErrOutOfMemory
	}
	d.allocatedBytes += bytes
	d.peakBytes = max(d.peakBytes, d.allocatedBytes)
	return d.Driver.Allocate(bytes)
}

func (d *faultyDriver) Free(b gpu.Buffer) {
	d.allocatedBytes -= len(b.Addresses)
	d.Driver.Free(b)
}

var errDeviceLost = errors.New("the device is lost")

func (d *faultyDriver) countCall() error {
	if d.numCalls++; d.failingCall > 0 && d.numCalls >= d.failingCall {
		return errDeviceLost
	}
	return nil
}

func (d *faultyDriver) Launch(k gpu.Kernel, groups, groupSize int, scalars []uint32, buffers []gpu.Buffer) error {
	if err := d.countCall(); err != nil {
		return err
	}
	return d.Driver.Launch(k, groups, groupSize, scalars, buffers)
}

func (d *faultyDriver) Read(from gpu.Buffer, offset int, data []byte) error {
	if err := d.countCall(); err != nil {
		clear(data[len(data)/2:]) // a failed read may have written anything
		return err
	}
	return d.Driver.Read(from, offset, data)
}

// place returns the network on a driver, and the notes that it will give.
func place(net *nn.Net, driver gpu.Driver) (*nn.Net, *[]string) {
	notes := new([]string)
	return net.On(nn.NewGPU(driver), func(note string) { *notes = append(*notes, note) }), notes
}

// assertFallsBack checks that the network gives the CPU's results on the driver, and says once why it left it.
func assertFallsBack(t *testing.T, net *nn.Net, driver gpu.Driver, want []result, reason string) {
	t.Helper()
	placed, notes := place(net, driver)
	assertSameResults(t, allResults(t, placed), want)
	if len(*notes) != 1 || !strings.Contains((*notes)[0], reason) || placed.Device() != nil {
		t.Errorf("notes %q, want one with %q", *notes, reason)
	}
}

// replacing returns an edit that replaces a text, but only in the kernels of the given function.
func replacing(function, old, replacement string) func(string) string {
	return func(source string) string {
		if !strings.Contains(source, "\n  "+function+"(") {
			return source
		}
		return strings.ReplaceAll(source, old, replacement)
	}
}

func TestAWrongBitIsCaughtBeforeItChangesAResult(t *testing.T) {
	driver, net := gputest.Open(t), plainNet.build(t)
	want := allResults(t, net)
	for name, edit := range map[string]func(string) string{
		"the last bit of one weight gradient": replacing("sumMicroBatches", "= stack[0];", "= as_float(as_int(stack[0]) ^ (taps == 9 && tap + input + output == 0));"),
		"the order of a sum":                  replacing("restoreTile", "(d[0] + evenA) + evenB", "d[0] + (evenA + evenB)"),
	} {
		t.Run(name, func(t *testing.T) {
			assertFallsBack(t, net, &faultyDriver{Driver: driver, editSource: edit}, want, "differed from the CPU's in its self-check")
		})
	}
	t.Run("a kernel that does not compile", func(t *testing.T) {
		assertFallsBack(t, net, &faultyDriver{Driver: driver, editSource: replacing("sumPixels", "INLINE", "no such word")}, want, "kernel sums.sumPixels: clBuildProgram")
	})
}

// Networks often start with zeros in their last layer, which make the gradients of all other layers zero.
func TestZeroWeightsDoNotHideAWrongKernel(t *testing.T) {
	net := plainNet.build(t)
	placed, notes := place(net, &faultyDriver{Driver: gputest.Open(t), editSource: replacing("restoreTile", "(d[0] + evenA) + evenB", "d[0] + (evenA + evenB)")})
	params, b := make([]float32, net.NumParams()), nn.Batch{Images: make([]float32, net.Input().Len()), Labels: []int32{1}, Cuts: []int{0, 1}}
	placed.NewPass(newPool(t)).Gradient(params, b, make([]float32, len(params)))
	if len(*notes) != 1 {
		t.Errorf("notes %q, want one", *notes)
	}
}

func TestTheCPUTakesOverAtAnyPoint(t *testing.T) {
	driver := gputest.Open(t)
	net := netCase{in: plainNet.in, layers: plainNet.layers, freeze: []string{"0"}}.build(t)
	want, healthy := allResults(t, net), &faultyDriver{Driver: driver}
	compareWithCPU(t, net, healthy)
	for call := healthy.numCalls; call > 0; call -= 11 {
		t.Run(fmt.Sprint(call), func(t *testing.T) {
			assertFallsBack(t, net, &faultyDriver{Driver: driver, failingCall: call}, want, errDeviceLost.Error())
		})
	}
}

func TestASmallDeviceComputesInParts(t *testing.T) {
	driver := gputest.Open(t)
	net := netCase{in: nn.Shape{C: 3, H: 40, W: 40}, layers: nn.Chain{
		stem, nn.BatchNorm{}, nn.ReLU{}, nn.MaxPool{Kernel: 10}, nn.Flatten{}, nn.Linear{Out: 300}, nn.Dropout{Rate: 0.5}, nn.Linear{Out: 5},
	}}.build(t)
	cuts := []int{0, 0, 0, 0, 0, 4, 7, 7, 11, 15, 19, 23, 27, 31, 31, 35, 39}
	want, large := resultsOfBatches(t, net, cuts, cuts), &faultyDriver{Driver: driver}
	placed, _ := place(net, large)
	assertSameResults(t, resultsOfBatches(t, placed, cuts, cuts), want)

	placed, notes := place(net, &faultyDriver{Driver: driver, memoryBytes: large.peakBytes / 5})
	assertSameResults(t, resultsOfBatches(t, placed, cuts, cuts), want)
	if len(*notes) > 0 {
		t.Errorf("with a fifth of the memory: %q", *notes)
	}
	assertFallsBack(t, net, &faultyDriver{Driver: driver, memoryBytes: large.peakBytes / 100}, allResults(t, net), "out of GPU memory")
}

func TestOtherLayersAndSettingsRunOnTheCPU(t *testing.T) {
	driver := gputest.Open(t)
	in, head := nn.Shape{C: 3, H: 9, W: 8}, nn.Chain{nn.GlobalAvgPool{}, nn.Linear{Out: 4}}
	for reason, c := range map[string]netCase{
		"for layer 1 (Conv 4, kernel 2×2, dilation 2": {in: in, layers: nn.Chain{stem, nn.Conv{Out: 4, Kernel: 2, Dilation: 2}, head}},
		"for mixed precision":                         {in: in, layers: nn.Chain{stem, head}, options: nn.Options{Mixed: true}},
		"as small as LeNet":                           {in: in, layers: nn.Chain{nn.Conv{Out: 4, Kernel: 3}, head}},
	} {
		net := c.build(t)
		assertFallsBack(t, net, driver, allResults(t, net), reason)
	}
}

// The bits of a NaN differ between processors, so the CPU repeats such a call. The device is not at fault.
func TestOutputsThatAreNotFiniteComeFromTheCPU(t *testing.T) {
	net, pool := plainNet.build(t), newPool(t)
	placed, notes := place(net, gputest.Open(t))
	random := rand.New(rand.NewPCG(1, 1))
	params, b := randomParams(net, random), randomBatch(net, []int{0, 2}, random)
	b.Images[0] = float32(math.Inf(1))
	got, want := placed.NewPass(pool).Evaluate(params, b), net.NewPass(pool).Evaluate(params, b)
	if !math.IsNaN(want.Loss) || math.Float64bits(got.Loss) != math.Float64bits(want.Loss) || len(*notes) > 0 {
		t.Errorf("loss %v and notes %q, but %v on the CPU", got.Loss, *notes, want.Loss)
	}
}
