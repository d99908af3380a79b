// Package gpu tests whole networks and jobs on the device that TEST_DEVICE names, against the CPU. `make gpu`
// runs it on PoCL, an OpenCL driver for CPUs. The tests of single kernels are in kernels/gpu.
package gpu
