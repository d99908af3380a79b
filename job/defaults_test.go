package job

import "testing"

func TestApplyDefaults(t *testing.T) {
	digits := Data{Name: "digits", Train: 60000, Channels: 1}
	photos := Data{Name: "cats", Train: 900, Channels: 3}
	for _, c := range []struct {
		source   string
		data     Data
		batch    int
		lr       float32
		momentum float32
	}{
		{"model: lenet-relu", digits, 256, 0.2, 0},
		{"model: lenet-relu", Data{Train: 60000, Channels: 3}, 256, 0.12, 0.9},
		{"model: lenet-relu", photos, 8, 0.021, 0.9},
		{"model: lenet-relu", Data{Train: 5000, Channels: 1}, 32, 0.042, 0.9},
		{"model: vgg11/4", Data{Train: 5000, Channels: 3}, 32, 0.0071, 0.9},
		{"model: lenet-relu\nbatch: 64", photos, 64, 0.06, 0.9},
		{"model: lenet-relu\nmicro_batches: 16", photos, 16, 0.03, 0.9},
		{"model: lenet-relu\noptimizer: {lr: 0.2}", photos, 8, 0.2, 0.9},
		{"model: {layers: [{type: linear, out: 10}]}", photos, 256, 0.2, 0},
	} {
		f, err := Parse([]byte("data: cats\n"+c.source), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		f = forData(f, c.data)
		if f.Batch != c.batch || f.Optimizer.LR != c.lr || f.Optimizer.Momentum != c.momentum {
			t.Errorf("%q on %+v: batch %d, lr %g, momentum %g", c.source, c.data, f.Batch, f.Optimizer.LR, f.Optimizer.Momentum)
		}
		// What is printed says all of it, so that a run can be repeated on other data.
		again, err := Parse(f.YAML(), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		again = forData(again, digits)
		if again.Recipe(c.data).Hash() != f.Recipe(c.data).Hash() {
			t.Errorf("%q is another job once it was printed:\n%s", c.source, f.YAML())
		}
	}
}
