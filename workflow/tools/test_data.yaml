# What `make test-data` downloads. A key is a path in QUORUM_REAL_DATA: a folder, a single file,
# a .tar.xz that the files are packed into, or a .nii.gz that a series is converted to.

# CC BY. The log has each series' licence and DOI.
series:
  lidc-dicom/LIDC-IDRI-0001:
    .: [1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192]
  lidc-dicom/LIDC-IDRI-0002.tar.xz:
    LIDC-IDRI-0002: [1.3.6.1.4.1.14519.5.2.1.6279.6001.619372068417051974713149104919]
  lung-pet-ct-dx/A0002.tar.xz:
    A0002-series2-B70f: [1.3.6.1.4.1.14519.5.2.1.6655.2359.241981550240354690198744362919]
    A0002-series3-B40f: [1.3.6.1.4.1.14519.5.2.1.6655.2359.207154000096236603057216610983]
  qin-lung-ct/QIN-LSC-0064.tar.xz:
    QIN-LSC-0064/ct: [1.3.6.1.4.1.14519.5.2.1.4320.7007.151808167652515688166637630421]
    QIN-LSC-0064/seg:
      - 1.2.276.0.7230010.3.1.3.0.12158.1415315114.303388
      - 1.2.276.0.7230010.3.1.3.0.12186.1415315139.757904
      - 1.2.276.0.7230010.3.1.3.0.12212.1415315156.136151
      - 1.2.276.0.7230010.3.1.3.0.12235.1415315172.997841
      - 1.2.276.0.7230010.3.1.3.0.12256.1415315189.280575
      - 1.2.276.0.7230010.3.1.3.0.12278.1415315207.840712
      - 1.2.276.0.7230010.3.1.3.0.12301.1415315228.953072
      - 1.2.276.0.7230010.3.1.3.0.12325.1415315244.987161
      - 1.2.276.0.7230010.3.1.3.0.12346.1415315273.655167
  chest-ct/QIN-LSC-0028.nii.gz:
    .: [1.3.6.1.4.1.14519.5.2.1.4320.7007.175436775971528801344124816822]
  chest-ct/QIN-LUNG-01-0007.nii.gz:
    .: [1.3.6.1.4.1.14519.5.2.1.4320.7006.707460157128929865794170952055]
  chest-ct/LCTSC-Test-S1-101.nii.gz:
    .: [1.3.6.1.4.1.14519.5.2.1.7014.4598.106943890850011666503487579262]
  # For `make pictures`: a cohort, and one scan with two kernels.
  scans/LIDC-IDRI-0005:
    .: [1.3.6.1.4.1.14519.5.2.1.6279.6001.129007566048223160327836686225]
  scans/LIDC-IDRI-0007:
    .: [1.3.6.1.4.1.14519.5.2.1.6279.6001.272348349298439120568330857680]
  scans/LIDC-IDRI-0028:
    .: [1.3.6.1.4.1.14519.5.2.1.6279.6001.203741923654363010377298352671]
  scans/Lung_Dx-A0001:
    .: [1.3.6.1.4.1.14519.5.2.1.6655.2359.257508444832901632590301540805]
  scans/Lung_Dx-A0001_2:
    .: [1.3.6.1.4.1.14519.5.2.1.6655.2359.213534032021332276911485641315]

papers:
  chase-db1: orlando2017
  luna16: zhu2018
  medmnist: yang2023_breast
  mnist: nielsen2015

files:
  # CC BY 3.0
  lidc-xml/tcia-diagnosis-data-2012-04-20.xls:
    url: https://www.cancerimagingarchive.net/wp-content/uploads/tcia-diagnosis-data-2012-04-20.xls
    names: [tcia-diagnosis-data-2012-04-20.xls]
    sha256: 5b7cdcb0fc016e976f5c65d8122bb93c3665432d44e1573bac1cc9573079868a
  # BSD 3-clause
  pyradiomics/brain1_image.nrrd:
    url: https://github.com/AIM-Harvard/pyradiomics/archive/8ed579383b44806651c463d5e691f3b2b57522ab.zip
    names: ["brain1_image.nrrd"]
    sha256: fffdb111ee8b428ede7256707393c927a7d5be912f0604cf3c6f1bd5fc9644cf
  pyradiomics/brain1_label.nrrd:
    url: https://github.com/AIM-Harvard/pyradiomics/archive/8ed579383b44806651c463d5e691f3b2b57522ab.zip
    names: ["brain1_label.nrrd"]
    sha256: ae6d8e6b84f7e99d68c210ee2fa6aaaefa0b2df0a84f55efca4feebe2b216059
  pyradiomics/baseline:
    url: https://github.com/AIM-Harvard/pyradiomics/archive/8ed579383b44806651c463d5e691f3b2b57522ab.zip
    names: ["baseline_*.csv"]
    sha256: 00053f42de0ad491bdebdcc54ace4bf75e8d2ebb88887877130c83d379ee824d
  # A patient of NSCLC-Radiomics-Interobserver1. CC BY-NC 3.0: not for commercial use.
  scans/interobs5:
    url: https://github.com/zhenweishi/Py-rex/archive/571e979cc8c54f00dbea2bcddfba60b422570987.zip
    names: ["*-SeriesNumber-[0-9]*.dcm"]
    sha256: 80b863bbbd1200545ce9ab2fbcc42d310768dadd86e6cb6becc88fd55286ee0d
  scans/interobs5_outlines:
    url: https://github.com/zhenweishi/Py-rex/archive/571e979cc8c54f00dbea2bcddfba60b422570987.zip
    names: ["*-InstanceNumber-hwpu4y.dcm"]
    sha256: d63b20bc8e366981a1fae6e52212b76eefcd2a05b9ce76bbefced6f9d760466a

archives:
  # CC BY 3.0. The checksum is the one that the package torch-em states.
  lidc-xml/tcia-lidc-xml.tar.xz:
    url: https://www.cancerimagingarchive.net/wp-content/uploads/LIDC-XML-only.zip
    sha256: 644557a3aa305602609c718b0cae33a93be762e8901a80bcd9df735b0ec6ab90
  # CC BY 4.0; the checksum is from torch-em too. Seven images of each class, with their masks.
  busi:
    url: https://scholar.cu.edu.eg/Dataset_BUSI.zip
    sha256: b2ce09f6063a31a73f628b6a6ee1245187cbaec225e93e563735691d68654de7
    root: Dataset_BUSI_with_GT
    patterns: ["benign/*(1[5-9])*", "benign/*(2[01])*", "malignant/*([1-7])*", "normal/*([1-7])*"]

# CC BY 3.0
cubes: [node21]
