// Workers that run networks: one per core, as a page from a disk gets no shared memory, and one for a graphics card.
import { product } from "./volume.js";

// ASSUME: each needs up to 0.4 GB for a whole lung, and the page shall stay below 2 GB.
const MAX_WORKERS = 3;
// Networks that see a whole scan; for one crop, a graphics card isn't worth the way there.
const LARGE = ["detection", "whole"];

/** Return a function that hands tasks to the next idle one of some workers. */
function startPool(parts, device, count) {
  const script = URL.createObjectURL(parts["network.js"]), waiting = [];
  const idle = Array.from({ length: count }, () => new Worker(script));
  idle.forEach((worker) => worker.postMessage({ parts, device }));
  const next = () => {
    if (!idle.length || !waiting.length) return;
    const worker = idle.pop(), { task, resolve, reject } = waiting.shift();
    worker.onmessage = ({ data }) => {
      idle.push(worker);
      next();
      if (data.error) reject(new Error(data.error));
      else resolve(data.found);
    };
    worker.postMessage(task);
  };
  return (task) => new Promise((resolve, reject) => {
    waiting.push({ task, resolve, reject });
    next();
  });
}

export class Networks {
  /** @param {Record<string, Blob>} parts */
  constructor(parts, models) {
    const count = Math.min(MAX_WORKERS, navigator.hardwareConcurrency), shape = models.outline?.crop_vox;
    this.cpu = startPool(parts, "wasm", count);
    this.gpu = parts["webgpu.wasm"] && startPool(parts, "webgpu", 1);
    // The first click is as quick as later ones.
    for (let k = 0; shape && k < count; k++) this.run("outline", new Float32Array(product(shape)), shape);
  }

  get device() {
    return this.gpu ? "gpu" : "cpu";
  }

  /**
   * Return a network's output for an array (channel, z, y, x). If the graphics card fails, the processor takes over.
   * @param {string} name
   * @param {Float32Array} data
   * @param {number[]} shape z, y, x
   * @returns {Promise<Float32Array>}
   */
  async run(name, data, shape) {
    if (this.gpu && LARGE.includes(name)) {
      const found = await this.gpu({ name, data, shape }).catch(console.warn);
      // A card that runs out of memory returns zeros.
      if (found?.some(Boolean) && found.every(Number.isFinite)) return found;
      this.gpu = null;
    }
    return this.cpu({ name, data, shape });
  }
}
