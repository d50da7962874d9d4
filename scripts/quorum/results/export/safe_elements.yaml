# What `quorum export dicom` keeps of a header. Every other element is removed, at any depth.
# Each entry is a list of DICOM keywords (PS3.6) or of words, separated by spaces.

# Kept if they hold numbers.
numbers: >
  Rows Columns NumberOfFrames SamplesPerPixel PlanarConfiguration BitsAllocated BitsStored HighBit
  PixelRepresentation PixelAspectRatio PixelPaddingValue PixelPaddingRangeLimit RescaleSlope
  RescaleIntercept WindowCenter WindowWidth LossyImageCompressionRatio FrameIncrementPointer FrameTime
  RedPaletteColorLookupTableDescriptor GreenPaletteColorLookupTableDescriptor
  BluePaletteColorLookupTableDescriptor PixelIntensityRelationshipSign
  ImagePositionPatient ImageOrientationPatient PixelSpacing ImagerPixelSpacing SliceThickness
  SliceLocation SpacingBetweenSlices GantryDetectorTilt TableHeight
  SeriesNumber AcquisitionNumber InstanceNumber TemporalPositionIdentifier TemporalPositionIndex
  NumberOfTemporalPositions NominalPercentageOfRespiratoryPhase NominalPercentageOfCardiacPhase
  TriggerTime InStackPositionNumber FrameAcquisitionNumber DimensionIndexValues DimensionIndexPointer
  FunctionalGroupPointer ReferencedFrameNumber
  KVP XRayTubeCurrent XRayTubeCurrentInmA Exposure ExposureInmAs ExposureTime ExposureTimeInms CTDIvol
  RevolutionTime SpiralPitchFactor SingleCollimationWidth TotalCollimationWidth DataCollectionDiameter
  ReconstructionDiameter DistanceSourceToDetector DistanceSourceToPatient BodyPartThickness
  RepetitionTime EchoTime EffectiveEchoTime InversionTime EchoNumbers EchoTrainLength FlipAngle
  MagneticFieldStrength NumberOfAverages PixelBandwidth DiffusionBValue DiffusionGradientOrientation
  RadionuclideTotalDose RadionuclideHalfLife RadionuclidePositronFraction DecayFactor
  FrameReferenceTime ActualFrameDuration ImageIndex NumberOfSlices
  RegionSpatialFormat RegionDataType RegionFlags RegionLocationMinX0 RegionLocationMinY0
  RegionLocationMaxX1 RegionLocationMaxY1 PhysicalUnitsXDirection PhysicalUnitsYDirection
  PhysicalDeltaX PhysicalDeltaY DoseGridScaling GridFrameOffsetVector
  SegmentNumber ReferencedSegmentNumber MaximumFractionalValue RecommendedDisplayCIELabValue

# Kept in an image with a palette.
palettes: RedPaletteColorLookupTableData GreenPaletteColorLookupTableData BluePaletteColorLookupTableData

# Kept if the standard defines their UID.
class_uids: SOPClassUID ReferencedSOPClassUID

# Replaced, and the same UID always by the same.
instance_uids: >
  StudyInstanceUID SeriesInstanceUID SOPInstanceUID FrameOfReferenceUID ReferencedSOPInstanceUID
  DimensionOrganizationUID

# Their items are filtered by these same rules.
sequences: >
  SharedFunctionalGroupsSequence PerFrameFunctionalGroupsSequence PixelMeasuresSequence
  PlanePositionSequence PlaneOrientationSequence PixelValueTransformationSequence FrameContentSequence
  FrameVOILUTSequence FrameAnatomySequence DimensionOrganizationSequence DimensionIndexSequence
  RespiratorySynchronizationSequence CardiacSynchronizationSequence
  CTImageFrameTypeSequence CTReconstructionSequence CTExposureSequence CTXRayDetailsSequence
  MRImageFrameTypeSequence MREchoSequence MRTimingAndRelatedParametersSequence MRDiffusionSequence
  DiffusionGradientDirectionSequence RadiopharmaceuticalInformationSequence SequenceOfUltrasoundRegions
  SegmentSequence SegmentIdentificationSequence DerivationImageSequence SourceImageSequence
  ReferencedSeriesSequence ReferencedInstanceSequence

# Only codes of the standard are kept, with the standard's text.
code_sequences: >
  AnatomicRegionSequence ViewCodeSequence RadionuclideCodeSequence RadiopharmaceuticalCodeSequence
  SegmentedPropertyCategoryCodeSequence SegmentedPropertyTypeCodeSequence DerivationCodeSequence
  PurposeOfReferenceCodeSequence

# The standard requires these, but allows them to be empty.
emptied: >
  PatientName PatientID PatientBirthDate PatientSex StudyDate StudyTime StudyID AccessionNumber
  ReferringPhysicianName PositionReferenceIndicator ContentDescription ContentCreatorName

# Some kinds of image require a value in these.
replaced:
  ContentDate: "19000101"
  ContentTime: "000000"
  ContentLabel: REMOVED
  ManufacturerModelName: REMOVED
  DeviceSerialNumber: REMOVED
  SoftwareVersions: REMOVED
  SegmentAlgorithmName: REMOVED

# A value is kept if it consists of `words`. Of any other value, only those words remain.
texts: >
  Modality ImageType FrameType PhotometricInterpretation PresentationLUTShape PresentationIntentType
  PixelIntensityRelationship RescaleType BurnedInAnnotation QualityControlImage LossyImageCompression
  RecognizableVisualFeatures
  PatientPosition PatientOrientation BodyPartExamined Laterality ImageLaterality FrameLaterality
  ViewPosition ConversionType Manufacturer ConvolutionKernel SeriesDescription StackID
  ScanningSequence SequenceVariant ScanOptions MRAcquisitionType
  Units SUVType SeriesType CountsSource CorrectedImage DecayCorrection DoseUnits DoseType
  SegmentationType SegmentationFractionalType SegmentAlgorithmType SegmentsOverlap

# Regular expressions for whole words, in capitals or not.
words:
  flags and small numbers: YES NO NONE OTHER UNDEFINED \d\d?(\.\d\d?\d?)?(%|MM)? [234]D
  modalities: CT MR PT PET NM US CR DX MG XA RF OT OP OPT XC ES SM IO PX SEG RTDOSE RTIMAGE WSD DI DV SD
  pixels: >
    MONOCHROME[12] RGB PALETTE COLOR YBR FULL 422 IDENTITY INVERSE FOR PRESENTATION PROCESSING LIN LOG
  units: HU MOD MGML MG/ML Z EFF ED EDW PCT OD BQML CNTS GML GY RELATIVE PHYSICAL
  kinds of image: >
    ORIGINAL DERIVED MIXED PRIMARY SECONDARY LOCALIZER SCOUT TOPOGRAM VOLUME REFORMATTED MPR HELICAL
    SPIRAL PHANTOM (THIN|THICK|SLAB|AX|COR|SAG)?(MIPS?|MINIP|MAXIP|MNIP)\d?\d? VRT? SSD PJN MAXIMUM MINIMUM
    PROJECTION CURVED CPR ZEFF EFFZ EFFECTIVE ELECTRON DENSITY IODINE MAP SUBTRACTION
  phases: >
    AVERAGED? AVG AVE AIP AVEIP AVGIP MEAN UNTAGGED GATED RESP PHASE 4DCT INSP INSPIRATION EXP EXPIRATION
    PRE POST NATIVE CONTRAST WITH WITHOUT NON ARTERIAL VENOUS PORTAL DELAYED
  positions: >
    [HF]F(S|P|DR|DL) [APLRHF][APLRHF]? U CC MLO ML LM LEFT RIGHT AX AXIAL COR CORONAL SAG SAGITTAL THIN THICK
  anatomy: >
    HEAD BRAIN SKULL NECK [CTL]?SPINE CHEST THORAX LUNGS? HEART BREAST ABDOMEN PELVIS LIVER KIDNEY SPLEEN
    PANCREAS PROSTATE BLADDER COLON ESOPHAGUS SPINAL CORD KNEE HIP WHOLE BODY WHOLEBODY
  segments: >
    BINARY FRACTIONAL LABELMAP PROBABILITY OCCUPANCY MANUAL SEMIAUTOMATIC AUTOMATIC
    BACKGROUND NODULE MASS LESION TUMOU?R [GCPI]TV
  manufacturers: >
    GE SIEMENS PHILIPS TOSHIBA CANON HITACHI FUJIFILM HOLOGIC UIH AGFA CARESTREAM MEDICAL SYSTEMS
    HEALTHCARE HEALTHINEERS
  kernels: STANDARD SOFT DETAIL BONE BONEPLUS EDGE [BHIJUDQT][RLVF]?\d\d[FSDU]? FC\d\d Y?[A-E]
  MR: T[12]W? PD FLAIR STIR DWI ADC DIFFUSION SE IR GR EP RM SK MTC SS SP MP OSP FS M WATER FAT
  PET: STATIC DYNAMIC IMAGE EMISSION START ADMIN DECY ATTN SCAT DTIM NORM BW BSA LBM LBMJAMES128 LBMJANMA IBW
