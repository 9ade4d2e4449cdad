channels: [conda-forge]
dependencies:
  - python=3.12
  - pytorch-cpu>=2.6
  - torchvision=*=cpu*
  - pip
  - pip: [h5py, timm>=1.0, "transformers>=5,<6"]
