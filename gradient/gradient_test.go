package gradient

import (
	"slices"
	"testing"
)

// alexNet's fully connected layers behind one convolution.
var alexNet = slices.Concat([]Tensor{{Dims: []int{96, 1, 11, 11}}, {Dims: []int{96}}}, linear(6400, 4096), linear(4096, 4096), linear(4096, 10))

// linear are the tensors of a fully connected layer.
func linear(in, out int) []Tensor {
	return []Tensor{{Dims: []int{out, in}, Factors: true}, {Dims: []int{out}}}
}

func TestForm(t *testing.T) {
	f := New(alexNet, 32)
	first := 96*121 + 96
	second := first + 4096*6401
	want := []Product{{first, 6400, 4096, 0}, {second, 4096, 4096, 10496}}
	if !slices.Equal(f.Products, want) || f.Row != 10496+8192 {
		t.Fatalf("products %+v in rows of %d, want %+v", f.Products, f.Row, want)
	}
	if last := 10 * 4097; f.Sums != first+last || f.Params != second+4096*4097+last {
		t.Errorf("%d sums of %d parameters", f.Sums, f.Params)
	}
	if f.Len(3) != f.Sums+3*f.Row || len(f.Rows(make([]float32, f.Len(3)))) != 3*f.Row {
		t.Errorf("three examples have %d floats", f.Len(3))
	}
	if low, high := f.Window(f.Params-10, f.Params); low != f.Sums-10 || high != f.Sums {
		t.Errorf("the last bias is at [%d,%d) of %d sums", low, high, f.Sums)
	}
	if low, high := f.Window(0, first); low != 0 || high != first {
		t.Errorf("the first layer is at [%d,%d)", low, high)
	}
}

// Factors are sent where they are far smaller than their product.
func TestWhatHasFactors(t *testing.T) {
	for _, c := range []struct {
		name   string
		layout []Tensor
		batch  int
		want   int
	}{
		{"AlexNet, batch 256", alexNet, 256, 2},
		{"AlexNet, batch 257", alexNet, 257, 1},
		{"AlexNet, batch 1024", alexNet, 1024, 0},
		{"LeNet, batch 1", slices.Concat(linear(400, 120), linear(120, 84)), 1, 0},
		{"a table of vectors and a scale", []Tensor{{Dims: []int{1024, 1024}}, {Dims: []int{1024}}}, 1, 0},
		{"a convolution", []Tensor{{Dims: []int{512, 512, 3, 3}}, {Dims: []int{512}}}, 1, 0},
	} {
		if got := len(New(c.layout, c.batch).Products); got != c.want {
			t.Errorf("%s: %d layers have factors, want %d", c.name, got, c.want)
		}
	}
}

// One more example never costs a link much more than its row and the least saving.
func TestForLinksHasNoCliff(t *testing.T) {
	carried := func(batch int) int {
		f := ForLinks(alexNet, batch)
		return f.Sums + f.Len(batch)
	}
	for batch := 1; batch < 8192; batch++ {
		if more := carried(batch+1) - carried(batch); more < 0 || more > 1_100_000 {
			t.Fatalf("example %d adds %d floats", batch+1, more)
		}
	}
	if f := ForLinks(alexNet, 8192); f.Row != 0 {
		t.Errorf("8192 rows of %d floats are sent for %d parameters", f.Row, f.Params)
	}
}

// Statistics are found among the sums, whatever products stand before them.
func TestStatistic(t *testing.T) {
	f := New(slices.Concat(linear(4096, 4096), []Tensor{
		{Dims: []int{5}, Role: Scale}, {Dims: []int{5}, Role: Statistic}, {Dims: []int{5}, Role: Statistic}, {Dims: []int{3}, Role: Weight},
	}), 1)
	if f.Sums != 18 || len(f.Products) != 1 {
		t.Fatalf("%d sums behind %d products", f.Sums, len(f.Products))
	}
	for _, c := range []struct {
		low, high int
		want      Span
	}{
		{0, 18, Span{5, 10}}, {10, 18, Span{10, 15}}, {15, 18, Span{18, 18}}, {0, 5, Span{5, 5}}, {7, 8, Span{7, 8}},
	} {
		if got := f.Statistic(c.low, c.high); got != c.want {
			t.Errorf("the first statistic in [%d,%d) is %v, want %v", c.low, c.high, got, c.want)
		}
	}
}

func TestWindowOfAProduct(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	f := New(alexNet, 32)
	f.Window(f.Products[1].First, f.Products[1].First+1)
}
