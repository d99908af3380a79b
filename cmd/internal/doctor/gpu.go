package doctor

import (
	"convoy/internal/system/host"
	"convoy/kernels/gpu/opencl"
)

// GPUs describes the machine's devices, or says why there are none. Every job also runs on the CPU, so a missing or unusable GPU
// is neither a problem nor a warning.
func GPUs(devices []opencl.Device, whyNone error) (all []Finding) {
	if whyNone != nil {
		return []Finding{found("gpu", "none; %v", whyNone)}
	}
	for _, d := range devices {
		f := found("gpu", "%s is %s, with %s and driver %s", d.ID, d.Name, host.Bytes(d.MemoryBytes), d.DriverVersion)
		switch {
		case d.Problem != "":
			f.Text += "; it is unusable, because " + d.Problem
		case !d.IsGPU:
			f.Text += "; it is not a GPU, so it serves only for tests"
		}
		all = append(all, f)
	}
	return all
}

// ChosenDevice judges the flag --device by the error with which it opens. A worker would compute on the CPU.
func ChosenDevice(err error) []Finding {
	if err == nil {
		return nil
	}
	return []Finding{found("gpu", "%v", err).is(Warning, "name a usable device, or leave out --device and CONVOY_DEVICE")}
}
