// @ts-check
import { increment as incrementCommonJs } from "./counted.js";

let count = 0;

export const increment = () => [++count, ...incrementCommonJs()];
