// What report.js and viewer.js get from other scripts. Both are plain scripts with one global
// scope, because a page that is opened from a disk can't load modules.

/** Shapes, spacings and voxel indices are in the order z, y, x. */
type Zyx = number[];

/** One array of a cube, from quorum.results.report.viewer. */
interface CubeLayer {
  kind: "image" | "union" | "reader" | "consensus" | "latent" | "model" | "probability" | "map";
  label: string;
  dtype: "uint8" | "int16";
  /** The voxels: bytes shuffled as in HDF5, deflated, in base64. */
  data: string;
  /** Of a model's mask: the CSS class with its colour. */
  tone?: string;
  /** Of a mask: whether it is shown at first. */
  is_shown?: boolean;
  /** Of a mask whose voxels number several structures from 1: their colours, as #rrggbb. */
  colors?: string[];
  /** Of the image: black and white in the report's pictures. */
  window_hu?: number[];
}

/** One sample, from quorum.results.report.viewer. */
interface Cube {
  shape: Zyx;
  spacing_mm: Zyx;
  origin_lps_mm: number[];
  /** 3 x 3, row by row. Its columns are the unit vectors of x, y and z in LPS. */
  direction: number[];
  tag: string;
  /** The integer that stands for 1 in probabilities and heat maps. */
  levels: number;
  layers: CubeLayer[];
}

interface NiivueVolume {
  img: Uint8Array;
  cal_min: number;
  cal_max: number;
}

/** The parts of NiiVue's viewer that are used here. */
interface Niivue {
  gl: WebGL2RenderingContext | null;
  volumes: NiivueVolume[];
  scene: { crosshairPos: number[] };
  sliceTypeMultiplanar: number;
  sliceTypeRender: number;
  sliceTypeAxial: number;
  sliceTypeCoronal: number;
  sliceTypeSagittal: number;
  onLocationChange: (location: { mm: number[] }) => void;
  attachToCanvas(canvas: HTMLCanvasElement): Promise<unknown>;
  addVolume(volume: NiivueVolume): void;
  createOnLocationChange(): void;
  drawScene(): void;
  mm2frac(rasMm: number[]): number[];
  setClipPlane(depthAzimuthElevation: number[]): void;
  setMultiplanarLayout(layout: number): void;
  setOpacity(volumeIndex: number, opacity: number): void;
  setSliceType(sliceType: number): void;
  updateGLVolume(): void;
}

interface NiivueLibrary {
  Niivue: new (options: object) => Niivue;
  NVImage: { loadFromUrl(options: { url: ArrayBuffer; name: string }): Promise<NiivueVolume> };
  SHOW_RENDER: { ALWAYS: number };
}

interface Window {
  /** Called by a card's script. */
  quorumCard(sampleId: string, html: string): void;
  /** Called by a cube's script. */
  quorumCube(sampleId: string, cube: Cube): void;
  /** There once niivue.umd.js is loaded. */
  niivue?: NiivueLibrary;
}
