apiVersion: v2
name: convoy
description: A cluster for deterministic, distributed training of CNNs on CPUs
version: 1.0.0
